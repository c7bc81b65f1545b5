package members

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func (s *scene) kill(ids string) {
	s.change(func() {
		for id := range strings.SplitSeq(ids, "") {
			delete(s.views, id)
		}
	})
	time.Sleep(time.Second)
}

// replace puts a node that leads another cluster at an address.
func (s *scene) replace(id, cluster string) {
	s.kill(id)
	s.change(func() {
		s.clusters[id] = cluster
		s.logins = ""
	})
	s.set(id, id, 9)
}

func (s *scene) expectCluster(after time.Duration, cluster string, ready bool) Status {
	s.t.Helper()
	time.Sleep(after)
	status := s.dir.Status()
	if status.Cluster != cluster || status.Ready != ready {
		s.t.Fatalf("want %q, ready: %v; got %+v", cluster, ready, status)
	}
	return status
}

func TestFirstContact(t *testing.T) {
	for name, tc := range map[string]struct {
		clusters, old, frozen, flag, want string
		tie, waits                        bool
	}{
		"the most addresses win":          {clusters: "y,x,x", want: "x"},
		"a tie is refused":                {clusters: "x,y", tie: true},
		"the flag decides":                {clusters: "y,x,x", flag: "y", want: "y"},
		"the flag outlasts a recovery":    {clusters: "x.2.5", flag: "x", want: "x.2.5"},
		"the flag names the original":     {clusters: "x,x.2.5,x.2.5", flag: "x", want: "x"},
		"the flag names the recovery":     {clusters: "x,x,x.2.5", flag: "x.2.5", want: "x.2.5"},
		"shards count together":           {clusters: "x-1,x-2", want: "x-1"},
		"a recovered shard comes last":    {clusters: "x-1.2.5,x-2", want: "x-2"},
		"empty nodes do not count":        {clusters: ",,x", want: "x", waits: true},
		"a frozen node is not waited for": {clusters: "x,y", frozen: "b", want: "x"},
		"old nodes do not count":          {clusters: "y,y,x", old: "ab", want: "x"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.old, s.frozen[tc.frozen] = tc.old, true
				cfg := Config{Cluster: tc.flag}
				for i, cluster := range strings.Split(tc.clusters, ",") {
					id := string(rune('a' + i))
					s.clusters[id] = cluster
					s.set(id, id, 1)
					cfg.Seeds = append(cfg.Seeds, id+":1")
				}
				s.start(cfg)
				if tc.waits {
					s.expectCluster(4*time.Second, "", false)
				}
				if status := s.expectCluster(2*time.Second, tc.want, !tc.tie); tc.tie != (status.Trouble == troubleTie) {
					t.Errorf("trouble: %q", status.Trouble)
				}
			})
		})
	}
}

// inMinority starts a Directory while only the last of its three seeds is up, which has a cluster of its own.
func inMinority(t *testing.T, name string, cfg Config, play func(s *scene)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.clusters["c"] = "lone"
			s.set("c", "c", 1)
			cfg.Seeds = []string{"a:1", "b:1", "c:1"}
			s.start(cfg)
			play(s)
		})
	})
}

func (s *scene) expectNoLoginAt(id string) {
	s.change(func() {
		if strings.Contains(s.logins, id) {
			s.t.Errorf("%s has got the password", id)
		}
	})
}

func TestMinority(t *testing.T) {
	inMinority(t, "the others come in time", Config{}, func(s *scene) {
		s.expectCluster(4*time.Second, "", false)
		s.set("ab", "a", 1)
		s.expectCluster(time.Second, "ours", true)
		s.expectNoLoginAt("c")
	})
	inMinority(t, "the others come late", Config{}, func(s *scene) {
		s.expectCluster(6*time.Second, "lone", true)
		lone := s.expectPick("c")
		lone.Attach(&s.user)
		s.set("a", "", 1)
		s.expectCluster(time.Second, "lone", true)
		s.set("ab", "a", 1)
		s.expectAbandoned(time.Second, true)
		s.kill("ab")
		status := s.expectCluster(time.Minute, "lone", false)
		if status.Trouble != troubleOutvoted || len(status.Strangers) > 0 || lone.Admits(&link.Hello{Cluster: "lone"}) {
			s.t.Errorf("%+v", status)
		}
	})
	inMinority(t, "a confirmed choice stands", Config{}, func(s *scene) {
		s.expectCluster(6*time.Second, "lone", true)
		s.change(func() { s.clusters["a"] = "lone" })
		s.set("a", "c", 1)
		s.replace("b", "theirs")
		s.replace("a", "theirs")
		s.expectCluster(time.Minute, "lone", true)
	})
	inMinority(t, "the flag neither waits nor yields", Config{Cluster: "lone"}, func(s *scene) {
		s.expectCluster(time.Second, "lone", true)
		s.set("ab", "a", 1)
		s.expectCluster(time.Minute, "lone", true)
	})
	onlyC := func(_ context.Context, host string) ([]string, error) {
		if host != "c" {
			return nil, &net.DNSError{IsNotFound: true}
		}
		return []string{host}, nil
	}
	inMinority(t, "names without an address count", Config{LookUp: onlyC}, func(s *scene) {
		s.expectCluster(4*time.Second, "", false)
		s.expectCluster(2*time.Second, "lone", true)
	})
}

func TestRedisIsNeverUsed(t *testing.T) {
	for _, reply := range []string{"ERR unknown command 'REDOUBT'", "NOAUTH Authentication required."} {
		for _, flag := range []string{"", "ours"} {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.redis = map[string]string{"c": reply}
				s.set("c", "", 0)
				s.start(Config{Seeds: []string{"a:1", "c:1"}, Cluster: flag})
				if status := s.expectCluster(10*time.Second, flag, false); status.Answering > 0 {
					t.Errorf("%s: %+v", reply, status)
				}
				s.set("a", "a", 1)
				s.expectCluster(time.Second, "ours", true)
				s.expectNoLoginAt("c")
			})
		}
	}
}

func TestPasswordIsSentOnlyAsGiven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.set("a", "a", 1)
		cfg := Config{Seeds: []string{"a:1"}}
		cfg.Dial.Password = "secret\n"
		s.start(cfg)
		time.Sleep(loginPause / 2)
		s.change(func() {
			if !strings.Contains(s.logins, "!") || strings.Trim(s.logins, "!") != "" {
				t.Errorf("logins, with ! for a refused one: %s", s.logins)
			}
		})
	})
}

func TestStrangerIsNeverUsed(t *testing.T) {
	inScene(t, func(s *scene) {
		s.replace("c", "theirs")
		s.expectAbandoned(time.Minute, false)
		if s.expectPick("a").Admits(&link.Hello{Cluster: "theirs"}) || s.leader.Admits(nil) {
			s.t.Error("a stranger is admitted between two probes")
		}
		s.kill("ab")
		status := s.expectCluster(time.Minute, "ours", false)
		s.change(func() {
			if len(status.Strangers) != 1 || status.Trouble != troubleReplaced || strings.Contains(s.logins, "c") {
				s.t.Errorf("%+v, logins at %q", status, s.logins)
			}
		})
	})
}

func TestRecoveryIsFollowedOnlyWithoutLeader(t *testing.T) {
	inScene(t, func(s *scene) {
		const recovered = "ours.2.5"
		s.replace("c", recovered)
		s.expectCluster(time.Minute, "ours", true)
		s.set("ab", "", 2)
		s.expectCluster(9*time.Second, "ours", false) // It may be an election.
		s.expectCluster(3*time.Second, recovered, true)
		s.expectAbandoned(0, true)
		s.set("ab", "a", 3)
		s.expectCluster(11*time.Minute, recovered, true)
		s.kill("c")
		if status := s.expectCluster(time.Minute, recovered, false); status.Trouble != troubleEarlier {
			s.t.Errorf("beside the returning original: %+v", status)
		}
		s.replace("c", "ours.2.6")
		s.expectCluster(2*time.Second, "ours.2.6", true)
	})
}

func TestProxyFollowsTheGenerationThatTheShardsFollow(t *testing.T) {
	inScene(t, func(s *scene) {
		s.change(func() { s.fenced = "c" })
		s.replace("c", "ours.2.5")
		s.kill("ab")
		s.expectCluster(time.Minute, "ours", false)
		s.change(func() { s.fenced = "abc" })
		s.set("ab", "a", 2)
		if status := s.expectCluster(time.Minute, "ours", false); status.Trouble != troubleFenced {
			s.t.Errorf("while both are fenced: %+v", status)
		}
		s.change(func() { s.fenced = "ab" })
		s.expectCluster(2*time.Second, "ours.2.5", true)
	})
}

func TestNamedClusterIsNotDisplacedWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.clusters["c"] = "ours.2.5"
		s.rival = "ours"
		s.set("c", "c", 2)
		s.start(Config{Seeds: []string{"c:1"}, Cluster: "ours"})
		if status := s.expectCluster(time.Minute, "ours", false); status.Trouble != troubleUnlisted {
			t.Errorf("%+v", status)
		}
		s.change(func() { s.rival = "" })
		s.expectCluster(time.Second, "ours.2.5", true)
	})
}

func TestTwoRecoveriesAreNotFollowed(t *testing.T) {
	inScene(t, func(s *scene) {
		s.replace("b", "ours.2.5")
		s.replace("c", "ours.3.5")
		s.kill("a")
		s.expectCluster(time.Minute, "ours", false)
		s.kill("c")
		s.expectCluster(7*time.Second, "ours", false) // It may be a stall.
		s.expectCluster(4*time.Second, "ours.2.5", true)
	})
}

// besideRecovery starts a Directory while a and b have the original, and c has a recovery with a leader.
func besideRecovery(t *testing.T, cfg Config, leader string, play func(s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.clusters["c"] = "ours.2.5"
		s.set("ab", leader, 1)
		s.set("c", "c", 2)
		cfg.Seeds = []string{"a:1", "b:1", "c:1"}
		s.start(cfg)
		play(s)
	})
}

func TestStartBesideTwoGenerationsServesNeither(t *testing.T) {
	further := &Shard{ID: "ours", Followed: func() (string, bool) { return "ours", true }}
	for _, cfg := range []Config{{}, {Shard: further}} {
		for stopped, want := range map[string]string{"c": "ours", "ab": "ours.2.5"} {
			besideRecovery(t, cfg, "", func(s *scene) {
				s.expectCluster(3*time.Second, "", false) // The original is electing.
				s.set("ab", "a", 1)
				if status := s.expectCluster(time.Minute, "", false); status.Trouble != troubleTwoClusters {
					s.t.Errorf("%+v", status)
				}
				s.set("ab", "", 2)
				s.expectCluster(3*time.Second, "", false)
				s.set("ab", "b", 2)
				time.Sleep(time.Second)
				s.kill(stopped)
				s.expectCluster(7*time.Second, "", false) // It may be a stall.
				s.expectCluster(4*time.Second, want, true)
			})
		}
	}
	besideRecovery(t, Config{}, "", func(s *scene) { s.expectCluster(6*time.Second, "ours.2.5", true) })
}

func TestOnlyARecoveryThatWasNoRivalIsFollowedAtOnce(t *testing.T) {
	inScene(t, func(s *scene) {
		s.kill("ab")
		s.replace("c", "ours.2.5")
		s.expectCluster(2*time.Second, "ours.2.5", true)
	})
	besideRecovery(t, Config{Cluster: "ours"}, "a", func(s *scene) {
		s.expectCluster(time.Second, "ours", true)
		s.kill("ab")
		s.expectCluster(8*time.Second, "ours", false)
	})
}

func TestAbsenceOfTheProxyDecidesNoContest(t *testing.T) {
	besideRecovery(t, Config{}, "a", func(s *scene) {
		s.expectCluster(2*time.Second, "", false)
		s.kill("abc")
		s.expectCluster(time.Minute, "", false)
		s.set("c", "c", 2)
		s.expectCluster(9*time.Second, "", false)
	})
	var c allegiance
	c.noteLeaders(time.Now(), []string{"ours"})
	if alone := c.noteLeaders(time.Now().Add(time.Minute), []string{"ours"}); alone != 0 {
		t.Errorf("a pause of the process counts as %v", alone)
	}
}

func TestStartWaitsForAGenerationThatMayRunUnseen(t *testing.T) {
	for flag, wait := range map[string]time.Duration{"": 9 * time.Second, "ours.2.6": time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.clusters["c"] = "ours.2.5"
			s.rival = "ours"
			s.set("c", "c", 2)
			s.start(Config{Seeds: []string{"a:1", "c:1"}, Cluster: flag})
			s.expectCluster(wait, flag, false)
		})
	}
}

func TestNamedClusterMayBeStalledAtTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.clusters["c"] = "ours.3.5"
		s.set("c", "c", 2)
		s.start(Config{Seeds: []string{"a:1", "c:1"}, Cluster: "ours.2.5"})
		s.expectCluster(9*time.Second, "ours.2.5", false)
		s.expectCluster(3*time.Second, "ours.3.5", true)
	})
}

func TestContestOfTwoSitesCoversAllTheirShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.clusters = map[string]string{"a": "x-1", "b": "x-1.2.5", "c": "x-2", "d": "x-2.2.5"}
		for id := range s.clusters {
			s.set(id, id, 1)
		}
		s.start(Config{Seeds: []string{"a:1", "b:1", "c:1", "d:1"}})
		s.expectCluster(2*time.Second, "", false)
		s.kill("b")
		s.expectCluster(time.Minute, "", false)
		s.kill("ad")
		s.expectCluster(7*time.Second, "", false)
		s.expectCluster(4*time.Second, "x-2", true)
	})
}

// Until it has heard of links, the proxy does not tell a shard that it routes, and its clients get an error there.
func TestWinnerOfAContestGetsNoClientBeforeItsLinksAreKnown(t *testing.T) {
	var known atomic.Bool
	besideRecovery(t, Config{NoteLinks: func() { known.Store(true) }}, "a", func(s *scene) {
		s.expectCluster(2*time.Second, "", false)
		s.change(func() { s.frozen["c"] = true })
		s.dir.review(func() { s.dir.follow(time.Now(), "ours.2.5") })
		s.expectCluster(0, "ours.2.5", true)
		if !known.Load() {
			s.t.Error("it is ready too early")
		}
	})
}

func TestLossOfOneAddressDecidesNoContest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.clusters["c"] = "ours.2.5"
		s.set("ab", "a", 1)
		s.set("c", "c", 2)
		s.start(Config{Seeds: []string{"c:1", "a:1"}})
		s.expectCluster(2*time.Second, "", false)
		s.set("b", "", 2)
		s.kill("a")
		s.set("b", "b", 2)
		s.expectCluster(time.Minute, "", false)
	})
}

func TestFurtherShardTakesTheWordOfTheNamedOne(t *testing.T) {
	for _, followed := range []string{"ours", "ours.2.5", ""} {
		shard := &Shard{ID: "ours", Named: true, Followed: func() (string, bool) { return followed, true }}
		besideRecovery(t, Config{Shard: shard}, "a", func(s *scene) { s.expectCluster(time.Minute, followed, followed != "") })
	}
}

func TestFurtherShardWaitsWhileTheNamedSiteIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.clusters = map[string]string{"a": "x-1", "b": "x-2"}
		s.set("a", "a", 1)
		s.set("b", "b", 1)
		s.start(Config{Seeds: []string{"a:1"}, Cluster: "x-1.2.5"})
		silent := func() (string, bool) { return "", false }
		s.start(Config{Seeds: []string{"b:1"}, Shard: &Shard{ID: "x-2", Named: true, Followed: silent, Disputed: s.dir.Disputed}})
		s.expectCluster(time.Minute, "", false)
		s.kill("a") // A shard that is only down holds up no other.
		s.expectCluster(time.Second, "x-2", true)
	})
}

func TestNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.set("abc", "a", 1)
		var shrunk, down atomic.Bool
		s.start(Config{Seeds: []string{"nodes:1"}, LookUp: func(ctx context.Context, host string) ([]string, error) {
			switch {
			case down.Load():
				<-ctx.Done()
				return nil, ctx.Err()
			case host != "nodes":
				return []string{host}, nil
			case shrunk.Load():
				return []string{"a"}, nil
			}
			return []string{"a", "b", "z"}, nil
		}})
		before := s.expectCluster(time.Second, "ours", true).Known
		s.kill("b")
		shrunk.Store(true)
		if after := s.expectCluster(time.Minute, "ours", true).Known; before != 4 || after != 3 {
			t.Errorf("%d addresses, and then %d", before, after)
		}
		down.Store(true)
		s.kill("a")
		time.Sleep(time.Minute)
		s.set("bc", "b", 2)
		time.Sleep(time.Second)
		s.expectPick("b")
	})
}

func TestOlderNodeIsRefusedUntilItIsUpgraded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.old = "abc"
		s.set("abc", "a", 1)
		s.start(Config{Seeds: []string{"a:1", "b:1", "c:1"}})
		status := s.expectCluster(time.Minute, "", false)
		s.change(func() {
			if !strings.Contains(status.Trouble, release.AdviceOlder) || s.logins != "" {
				t.Errorf("%+v, logins at %q", status, s.logins)
			}
			s.old = ""
		})
		s.expectCluster(10*time.Second, "ours", true)
		if s.expectPick("a").Admits(&link.Hello{Cluster: "ours"}) {
			t.Error("an older node is admitted between two probes")
		}
	})
}
