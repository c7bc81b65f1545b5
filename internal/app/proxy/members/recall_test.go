package members

import (
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Write keeps the log of a Directory.
func (s *scene) Write(line []byte) (int, error) {
	s.change(func() { s.log += string(line) })
	return len(line), nil
}

func (s *scene) countInLog(text string) (n int) {
	s.change(func() { n = strings.Count(s.log, text) })
	return n
}

// restart starts a Directory with the seeds a, b and c, which remembers d and e as members of a cluster.
func (s *scene) restart(flag, remembered string) {
	family, _, _ := strings.Cut(originOf(remembered), "-")
	roster := Roster{Cluster: remembered, FirstShard: family, Members: map[string]string{"d": "d:1", "e": "e:1"}}
	s.start(Config{
		Seeds: []string{"a:1", "b:1", "c:1"}, Cluster: flag, Remembered: []Roster{roster},
		Log: slog.New(slog.NewTextHandler(s, nil)),
	})
}

func TestRestartWithMemory(t *testing.T) {
	for name, tc := range map[string]struct {
		// nodes has "address=cluster" for each that runs. The first of a cluster leads, unless it is among removed.
		nodes, removed, old, remembered, flag string
		// want is the cluster that is served. Those at noLogin must not get the password.
		want, noLogin string
		warns         bool
	}{
		"all seeds are gone":                     {nodes: "d=x e=x", want: "x"},
		"the seeds were removed, and still run":  {nodes: "a=x b=x d=x", removed: "ab", want: "x"},
		"the seeds are empty nodes":              {nodes: "a= b= d=x", removed: "ab", want: "x", noLogin: "ab"},
		"a remembered address has a stranger":    {nodes: "d=y e=x", want: "x", noLogin: "d"},
		"all remembered addresses have one":      {nodes: "d=y e=y", noLogin: "de"},
		"a remembered address does not tell":     {nodes: "d=x e=x", old: "d", noLogin: "d", removed: "e"},
		"the seeds show another cluster":         {nodes: "a=y b=y d=x e=x", want: "y", noLogin: "de", warns: true},
		"a single seed shows another cluster":    {nodes: "a=y d=x e=x", want: "y", noLogin: "de", warns: true},
		"that seed has no leader":                {nodes: "a=y d=x", removed: "a", noLogin: "d"},
		"the seeds are tied":                     {nodes: "a=y b=z d=x", noLogin: "abd"},
		"the remembered cluster is gone":         {nodes: "a=y b=y d=z", want: "y", noLogin: "d"},
		"the flag names the remembered cluster":  {nodes: "d=x", flag: "x", want: "x"},
		"the flag names another, which runs":     {nodes: "a=y d=x", flag: "y", want: "y", noLogin: "d", warns: true},
		"the flag names another, which is down":  {nodes: "d=x", flag: "y", noLogin: "d"},
		"a seed contradicts flag and memory":     {nodes: "a=y d=x", flag: "x", noLogin: "ad"},
		"the cluster was recovered meanwhile":    {nodes: "d=x.2.5", want: "x.2.5"},
		"the seeds lead to that recovery":        {nodes: "a=x.2.5 b=x.2.5 d=x.2.5", want: "x.2.5"},
		"the original runs beside that recovery": {nodes: "a=x.2.5 b=x.2.5 d=x", want: "x.2.5", noLogin: "d", warns: true},
		"the flag outlasts a recovery":           {nodes: "d=x.2.5", remembered: "x.2.5", flag: "x", want: "x.2.5"},
		"only an earlier generation answers":     {nodes: "d=x", remembered: "x.2.5", noLogin: "d"},
		"a further shard is remembered":          {nodes: "d=x-2", remembered: "x-2", want: "x-2"},
		"the seeds lead to its sibling":          {nodes: "a=x-1 b=x-1 d=x-2", remembered: "x-2", want: "x-1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.old, s.removed = tc.old, tc.removed
				leaders := map[string]string{}
				for node := range strings.FieldsSeq(tc.nodes) {
					id, cluster, _ := strings.Cut(node, "=")
					s.clusters[id] = cluster
					if strings.Contains(tc.removed, id) {
						s.set(id, "", 1)
						continue
					}
					if leaders[cluster] == "" {
						leaders[cluster] = id
					}
					s.set(id, leaders[cluster], 1)
				}
				if tc.remembered == "" {
					tc.remembered = "x"
				}
				s.restart(tc.flag, tc.remembered)
				time.Sleep(20 * time.Second)
				if status := s.dir.Status(); status.Ready != (tc.want != "") || status.Ready && status.Cluster != tc.want {
					t.Errorf("want %q, got %+v", tc.want, status)
				}
				for _, id := range tc.noLogin {
					s.expectNoLoginAt(string(id))
				}
				if n := s.countInLog("the former one still runs"); n > 1 || (n == 1) != tc.warns {
					t.Errorf("%d warnings of the former cluster", n)
				}
			})
		})
	}
}

func TestSeedsThatStartLateOverruleTheMemory(t *testing.T) {
	for _, inTime := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.clusters = map[string]string{"a": "new", "b": "new"}
			s.set("de", "d", 1)
			s.restart("", "ours")
			s.expectCluster(4*time.Second, "", false)
			if inTime {
				s.set("ab", "a", 1)
				s.expectCluster(time.Minute, "new", true)
				s.expectNoLoginAt("d")
				return
			}
			s.expectCluster(2*time.Second, "ours", true)
			s.set("ab", "a", 1)
			if status := s.expectCluster(time.Second, "ours", false); status.Trouble != troubleOutvoted {
				t.Errorf("%+v", status)
			}
		})
	}
}

func TestRememberedMemberMayStartLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.restart("", "ours")
		s.expectCluster(time.Hour, "", false)
		s.set("ef", "f", 1)
		s.expectCluster(time.Second, "ours", true)
		s.expectPick("f")
		if got := s.dir.Roster(); !maps.Equal(got.Members, map[string]string{"e": "e:1", "f": "f:1"}) {
			t.Errorf("%+v", got)
		}
		if s.countInLog("give --nodes the addresses of the present members") != 1 {
			t.Error("the operator is not told")
		}
	})
}
