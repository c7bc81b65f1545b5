package readindex

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// leader is n1 in term 5. Its probes wait until the test answers them.
type leader struct {
	*Indexer
	parttest.Raft
	t       *testing.T
	term    api.Term
	changes uint64

	mu     sync.Mutex
	probes []sentProbe
}

type sentProbe struct {
	to      string
	request []byte
	done    func([]byte, transport.Identity, error)
}

func (l *leader) Term() api.Term               { return l.term }
func (l *leader) Servers() []raft.Server       { return l.Raft.Servers }
func (l *leader) CommitIndex() uint64          { return 0 }
func (l *leader) ConfigurationChanges() uint64 { return l.changes }

func (l *leader) Go(to transport.Target, _ byte, req []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.probes = append(l.probes, sentProbe{to.NodeID, req, done})
}

// servers returns a configuration such as "n1 n2 (n3)", in which n3 has no vote.
func servers(text string) (all []raft.Server) {
	for word := range strings.FieldsSeq(text) {
		s := parttest.Voters(strings.Trim(word, "()"))[0]
		if word[0] == '(' {
			s.Suffrage = raft.Nonvoter
		}
		all = append(all, s)
	}
	return all
}

func newLeader(t *testing.T, configuration string) *leader {
	l := &leader{t: t, term: api.Term{Number: 5}, Raft: parttest.Raft{Term: 5, Servers: servers(configuration)}}
	rpc := l.Client("n1", l)
	table := probe.NewTable(l, rpc, parttest.Clock{}, parttest.Profile)
	l.Indexer = New(Config{Host: l, Probes: table, RPC: rpc, Clock: parttest.Clock{}, Profile: parttest.Profile})
	return l
}

var errWaiting = errors.New("the read is still waiting")

// read begins a read, and returns where its result will be.
func (l *leader) read() *error {
	result := new(errWaiting)
	l.Join(l.term, func(err error) {
		if *result != errWaiting {
			l.t.Error("a read has two results")
		}
		*result = err
	})
	return result
}

// wantAsked checks to whom probes are under way.
func (l *leader) wantAsked(want string) {
	l.t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	var asked []string
	for _, p := range l.probes {
		asked = append(asked, p.to)
	}
	if got := strings.Join(asked, " "); got != want {
		l.t.Fatalf("it has asked %q, want %q", got, want)
	}
}

func (l *leader) reply(from string, resp []byte, err error) {
	l.t.Helper()
	l.mu.Lock()
	i := slices.IndexFunc(l.probes, func(p sentProbe) bool { return p.to == from })
	if i < 0 {
		l.t.Fatalf("%s was not asked", from)
	}
	done := l.probes[i].done
	l.probes = slices.Delete(l.probes, i, i+1)
	l.mu.Unlock()
	done(resp, transport.Identity{NodeID: from}, err)
}

// answer delivers responses such as "n2=5 n3=down n4=garbled". A number is the voter's term.
func (l *leader) answer(responses string) {
	l.t.Helper()
	for word := range strings.FieldsSeq(responses) {
		switch from, what, _ := strings.Cut(word, "="); what {
		case "down": // What comes with an error must not count.
			l.reply(from, probe.Response{Term: 5}.Append(nil), parttest.ErrDown)
		case "garbled":
			l.reply(from, nil, nil)
			if _, recorded := l.cfg.Probes.Get(from); recorded {
				l.t.Error("a garbled response counts as a sign of life")
			}
		default:
			l.reply(from, probe.Response{Term: uint64(what[0] - '0')}.Append(nil), nil)
		}
	}
}

func (l *leader) wantResult(result *error, want error) {
	l.t.Helper()
	if *result != want {
		l.t.Errorf("the read's result is %v, want %v", *result, want)
	}
}

func TestWhichAnswersDecideARound(t *testing.T) {
	const five = "n1 n2 n3 n4 n5"
	for _, c := range []struct {
		configuration, asked, answers string
		want                          error
	}{
		{"n1", "", "", nil},
		{"n1 (n2)", "", "", nil},
		{"n1 n2", "n2", "n2=5", nil},
		{"n1 n2 n3 (n4)", "n2 n3", "n2=5 n3=6", nil},
		{"n1 n2 n3", "n2 n3", "n2=4", errWaiting},
		{"n1 n2 n3", "n2 n3", "n2=down", errWaiting},
		{"n1 n2 n3", "n2 n3", "n2=garbled n3=4", command.ErrNotConfirmed},
		{"n1 n2 n3", "n2 n3", "n2=6 n3=5", command.ErrNotConfirmed},
		{five, "n2 n3 n4 n5", "n2=5 n3=down n4=down", errWaiting},
		{five, "n2 n3 n4 n5", "n2=5 n3=down n4=down n5=5", nil},
		{five, "n2 n3 n4 n5", "n2=down n3=down n4=down", command.ErrNotConfirmed},
		{"(n1) n2 n3 n4", "n2 n3 n4", "n2=5", errWaiting},
		{"(n1) n2 n3 n4", "n2 n3 n4", "n2=5 n3=5", nil},
	} {
		t.Run(c.configuration+": "+c.answers, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLeader(t, c.configuration)
				result := l.read()
				l.wantAsked(c.asked)
				l.answer(c.answers)
				l.wantResult(result, c.want)
			})
		})
	}
}

// afterARound returns the leader of three voters, of which n3 has answered first.
func afterARound(t *testing.T) *leader {
	l := newLeader(t, "n1 n2 n3")
	l.read()
	l.answer("n3=5 n2=5")
	return l
}

func TestRoundFollowsTheConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for configuration, want := range map[string]error{"n1": nil, "(n1)": command.ErrNotConfirmed} {
			l := afterARound(t)
			l.Raft.Servers = servers(configuration)
			l.wantResult(l.read(), want)
		}
	})
}

func TestReadFailsIfItsTermEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, end := range []func(*leader){
			func(l *leader) { l.Raft.Term++ }, // It has voted, and not stepped down yet.
			func(l *leader) { l.term = api.Term{} },
		} {
			l := newLeader(t, "n1 n2")
			result := l.read()
			end(l)
			l.answer("n2=5")
			l.wantResult(result, command.ErrNotLeader)
		}

		// A round of the next term proves nothing to a read that has waited since the last one.
		l := newLeader(t, "n1 n2")
		l.read()
		queued := l.read()
		l.term.Number = 6
		l.Raft.Term = 6
		l.answer("n2=6 n2=6")
		l.wantResult(queued, command.ErrNotLeader)
	})
}

func TestRoundAsksTheFastestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := afterARound(t)
		for range askAllEvery - 1 {
			l.read()
			l.wantAsked("n3")
			l.answer("n3=5")
		}
		l.read()
		l.wantAsked("n2 n3")
		l.answer("n2=5 n3=5")
		time.Sleep(time.Second)
		l.wantAsked("") // A round that has ended asks nobody else.

		l.read()
		l.answer("n2=down")
		l.wantAsked("n3")
		l.answer("n3=5")

		l.LeaseHolds(l.term) // The more voters promise, the later the lease may end.
		l.read()
		l.wantAsked("n2 n3")
	})
}

func TestLateRoundAsksTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, "n1 n2 n3 n4 n5")
		l.read()
		l.answer("n2=5 n3=5 n4=5 n5=5")
		l.read() // It starts the timer, which then fires too early for the next round.
		l.answer("n2=5 n3=5")
		time.Sleep(hedgeDelay / 2)
		l.read()
		l.answer("n2=5")
		time.Sleep(hedgeDelay - 1)
		l.wantAsked("n3")
		time.Sleep(time.Nanosecond)
		l.wantAsked("n3 n4 n5")
	})
}

func TestRoundsOverlapOnlyOnASlowNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for delay, rounds := range map[time.Duration]int{0: 1, time.Second: roundsInflight} {
			l := newLeader(t, "n1 n2")
			l.read()
			time.Sleep(delay)
			l.answer("n2=5")
			l.cfg.Probes.MeasureNetwork(l.Servers())
			var last *error
			for range 2 * roundsInflight {
				last = l.read()
			}
			l.wantAsked(strings.TrimSpace(strings.Repeat("n2 ", rounds)))
			l.answer(strings.Repeat("n2=5 ", rounds))
			l.wantResult(last, errWaiting) // Those rounds began before it.
			l.answer("n2=5")
			l.wantResult(last, nil)
			l.wantAsked("")
		}
	})
}

func TestEachOverlappingRoundAsksTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, "n1 n2 n3")
		l.read()
		time.Sleep(time.Second)
		l.answer("n3=5 n2=5")
		l.cfg.Probes.MeasureNetwork(l.Servers())
		l.read()
		l.read()
		l.answer("n3=5")
		time.Sleep(time.Minute)
		l.wantAsked("n3 n2")
	})
}

func TestCloseFailsTheWaitingReads(t *testing.T) {
	l := newLeader(t, "n1 n2")
	l.read()
	queued := l.read()
	l.Close()
	l.wantResult(queued, command.ErrClosed)
	l.wantResult(l.read(), command.ErrClosed)
}

func TestOnlyLeaseReadsAskForAPromise(t *testing.T) {
	l := newLeader(t, "n1 n2")
	for _, want := range []time.Duration{0, parttest.Profile.VotePromise} {
		l.read()
		if got := l.probes[0].request; !slices.Equal(got, probe.Request(want)) {
			t.Errorf("the request is %v, want a promise of %v", got, want)
		}
		l.answer("n2=5")
		l.LeaseHolds(l.term)
	}
}

func TestWhichRoundSetsTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const config, lease = 7, 10 * time.Second
		for name, c := range map[string]struct {
			config      uint64
			until, want time.Duration
		}{
			"a longer one":             {config, 2 * lease, 2 * lease},
			"a shorter one":            {config, lease / 2, lease},
			"an earlier configuration": {config - 1, 2 * lease, lease},
			"a later configuration":    {config + 1, lease / 2, lease / 2},
		} {
			l := newLeader(t, "n1 n2")
			now := l.cfg.Clock.Elapsed()
			l.changes = max(config, c.config)
			l.ExtendLease(l.term, config, now+lease)
			l.ExtendLease(l.term, c.config, now+c.until)
			time.Sleep(c.want - 1)
			held := l.LeaseHolds(l.term)
			time.Sleep(time.Nanosecond)
			if !held || l.LeaseHolds(l.term) {
				t.Errorf("%s: the lease does not end after %v", name, c.want)
			}
		}
	})
}

func TestLeaseEndsWithAVote(t *testing.T) {
	l := newLeader(t, "n1 n2")
	l.ExtendLease(l.term, 0, l.cfg.Clock.Elapsed()+time.Hour)
	l.Raft.Term++
	if l.LeaseHolds(l.term) {
		t.Error("the lease holds until the leader steps down")
	}
}
