package join

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These repeat the periods of package life, which the manual states.
const (
	listenAlone       = 600 * time.Millisecond
	listenAmongOthers = 1500 * time.Millisecond
	rediscoverAfter   = 2 * time.Second
	watchPause        = 3 * time.Second
)

// waiting returns the status of an empty node that has found some others.
func waiting(id string, found ...string) *cluster.ClusterStatus {
	return &cluster.ClusterStatus{NodeID: id, Discovered: found}
}

// admits makes a join succeed.
func admits(s *scene) {
	s.admin = func(string) (respclient.Value, error) {
		s.voters, s.leader = 3, "n2"
		return respclient.Value{}, nil
	}
}

func forced(s *scene) { s.cfg.Settings.Force = true }

// beginsToAdd makes a join fail after the node has received a configuration.
func beginsToAdd(s *scene) {
	s.admin = func(string) (respclient.Value, error) {
		s.voters, s.leader = 1, "n2"
		return respclient.Value{}, errors.New("leadership lost")
	}
}

func refuses(s *scene) {
	s.admin = func(string) (respclient.Value, error) {
		return respclient.Value{Kind: '-', Str: "ERR remote: no majority"}, errors.New("no majority")
	}
}

func TestHowAnEmptyNodeFindsItsCluster(t *testing.T) {
	ours := ledBy("n2", "ours")
	pair := given(expects(2), answers(ownAddr, waiting("n1")), answers(otherAddr, waiting("n2", "n1", "n2")))
	called := &cluster.ClusterStatus{NodeID: "n2", Discovered: []string{"n1", "n2"}, CalledBy: "node n3 of cluster old"}
	for name, c := range map[string]struct {
		given []setup
		lasts time.Duration
		acts  string
	}{
		"no settings":                    {nil, 2 * time.Second, ""},
		"bootstrap":                      {given(bootstraps), 2 * time.Second, "bootstrap"},
		"bootstrap, and join is down":    {given(bootstraps, silent(otherAddr)), 2 * time.Second, "bootstrap"},
		"bootstrap beside a cluster":     {given(bootstraps, answers(otherAddr, ours), admits), 0, "join at 2"},
		"even if it is forced":           {given(bootstraps, forced, answers(otherAddr, ours), admits), 0, "join at 2"},
		"bootstrap with former data":     {given(bootstraps, memberOf(3), startedOver), 2 * time.Second, ""},
		"join":                           {given(answers(otherAddr, ours)), 2 * time.Second, "join at 2"},
		"join tries each address":        {given(silent(otherAddr), answers(thirdAddr, ours)), 2 * time.Second, "join at 2; join at 3"},
		"the leader has begun to add it": {given(answers(otherAddr, ours), beginsToAdd), 2 * time.Second, "join at 2"},
		"it has only a term":             {given(memberOf(0), answers(otherAddr, ours)), 0, "join at 2"},
		"the old book":                   {given(memberOf(3), inBook("n2", otherAddr, ours), startedOver), 0, "join at 2"},
		"not a stale book":               {given(inBook("n2", otherAddr, ours)), 0, ""},
		"nor an unused book":             {given(ranOnce, inBook("n2", otherAddr, ours), startedOver), 0, ""},

		"one node is expected":     {given(expects(1)), listenAlone, "bootstrap"},
		"it listens first":         {given(expects(1)), listenAlone - 1, ""},
		"two are expected":         {pair, listenAmongOthers, "bootstrap"},
		"it listens for longer":    {pair, listenAmongOthers - 1, ""},
		"unless it is forced":      {append(given(forced), pair...), 0, "bootstrap"},
		"it is a witness":          {append(given(configured(func(c *Config) { c.Settings.Witness = true })), pair...), 2 * time.Second, ""},
		"it has former data":       {append(given(memberOf(3), startedOver), pair...), 2 * time.Second, ""},
		"a further one is silent":  {append(given(silent(thirdAddr)), pair...), 2 * time.Second, ""},
		"half of them agree":       {given(expects(2), answers(otherAddr, waiting("n2"))), 2 * time.Second, ""},
		"the other one was called": {given(expects(2), answers(otherAddr, called)), 2 * time.Second, ""},
		"a cluster is there":       {given(expects(2), answers(otherAddr, ours), admits), 2 * time.Second, "join at 2"},
		"one without a leader":     {given(expects(2), answers(otherAddr, leaderless("n2", "ours")), admits), 0, "join at 2"},
	} {
		play(t, name, c.given, func(s *scene) {
			s.run(c.lasts)
			s.wantActs(c.acts)
		})
	}
}

func TestWaitingNodeBootstrapsOnceTheShardIsRemoved(t *testing.T) {
	for vacancy, want := range map[string]string{"lost": "bootstrap", "another": ""} {
		play(t, vacancy, given(bootstraps), func(s *scene) {
			s.NoteVacancy(peerOf("a"), shard.Vacancy{Shard: vacancy})
			s.run(3 * time.Second)
			s.wantActs(want)
		})
	}
}

// A removed node still lists the members, but cannot pass a join on.
func TestDiscoveryPrefersANodeWithALeader(t *testing.T) {
	led, unled := ledBy("n2", "ours"), leaderless("n3", "ours")
	for want, sts := range map[string][2]*cluster.ClusterStatus{"join at 2": {led, unled}, "join at 3": {unled, led}} {
		play(t, want, given(expects(3), answers(otherAddr, sts[0]), answers(thirdAddr, sts[1])), func(s *scene) {
			s.run(0)
			s.wantActs(want)
		})
	}
}

func TestWhatAStartingNodeLogs(t *testing.T) {
	ours := ledBy("n2", "ours")
	called := &cluster.ClusterStatus{NodeID: "n2", CalledBy: "node n3 of cluster old"}
	for name, c := range map[string]struct {
		given []setup
		lasts time.Duration
		text  string
		times int
	}{
		"it is in no cluster":  {nil, 0, "is not in a cluster", 1},
		"it has joined":        {given(expects(2), answers(otherAddr, ours), admits), 0, "joined the cluster", 1},
		"it was refused":       {given(expects(2), answers(otherAddr, ours), refuses), 0, "joined the cluster", 0},
		"with advice at hand":  {given(answers(otherAddr, ours), func(s *scene) { s.advice = "Open the port" }), 0, "joined the cluster", 1},
		"it has not failed":    {given(answers(otherAddr, ours)), 0, "could not join", 0},
		"a founder is refused": {given(expects(2), answers(otherAddr, ours), refuses), time.Second, "could not join", 0},
		"it is accepted again": {given(expects(2), answers(otherAddr, ours)), time.Second, "joined the cluster", 1},
		"and never reached":    {given(expects(2), answers(otherAddr, ours)), 6 * time.Second, "has not reached its peer port", 1},
		"it is being added":    {given(answers(otherAddr, ours), beginsToAdd), 2 * time.Second, "could not join", 1},
		"it has bootstrapped":  {given(bootstraps, silent(otherAddr)), 0, "this node has state", 0},
		"it only listens":      {given(expects(1)), 0, "no cluster yet", 0},
		"it waits":             {given(expects(2), silent(otherAddr)), logPeriod + time.Second, `INFO msg="no cluster yet`, 1},
		"a cluster waits":      {given(expects(2), answers(otherAddr, called)), time.Second, `ERROR msg="no cluster yet`, 1},
		"it cannot join":       {given(silent(otherAddr)), 7 * time.Second, `WARN msg="could not join yet`, 1},
		"it has lost its data": {given(answers(otherAddr, with(leaderless("n2", "ours"), lostSelf)), refuses), 0,
			"has lost its data", 1},
		"its cluster has a leader": {given(answers(otherAddr, with(ours, lostSelf)), refuses), 0, "has lost its data", 0},
		"it is new":                {given(answers(otherAddr, leaderless("n2", "ours")), refuses), 0, "has lost its data", 0},
		"it is let in":             {given(answers(otherAddr, with(leaderless("n2", "ours"), lostSelf))), 0, "joined the cluster", 1},
		"it is in another cluster": {given(memberOf(1), answers(otherAddr, ledBy("n2", "theirs"))), 0, "does not join the cluster", 1},
		"with others":              {given(memberOf(3), answers(otherAddr, ledBy("n2", "theirs"))), 0, "does not join the cluster", 0},
		"nobody answers":           {given(memberOf(1), silent(otherAddr)), 0, "does not join the cluster", 0},
		"its peer is empty":        {given(memberOf(3), answers(otherAddr, waiting("n2"))), rediscoverAfter, "knows of no cluster", 1},
		"its peer is a stranger": {given(memberOf(3), answers(otherAddr, ledBy("n2", "theirs"))), rediscoverAfter,
			"belongs to another cluster", 1},
	} {
		play(t, name, c.given, func(s *scene) {
			s.run(c.lasts)
			s.wantLogged(c.text, c.times)
		})
	}
}

func TestCallIsLoggedAtOnce(t *testing.T) {
	play(t, "after a lesser reason", given(expects(2), silent(otherAddr)), func(s *scene) {
		time.AfterFunc(time.Second, func() { s.NoteCall(peerOf("old")) })
		s.run(2 * time.Second)
		s.wantLogged(`ERROR msg="no cluster yet`, 1)
	})
}

func TestMemberDoesNotJoinAgain(t *testing.T) {
	play(t, "by hand", given(memberOf(1), answers(otherAddr, ledBy("n2", "theirs"))), func(s *scene) {
		s.run(0)
		wantError(s.t, s.Join(s.t.Context(), otherAddr), "in a cluster already")
		s.wantActs("")
	})
}

func TestMemberWithoutALeaderAsksTheJoinAddresses(t *testing.T) {
	const calls = "announce to peer of n2"
	peer := answers(otherAddr, with(leaderless("n2", "ours"), lostSelf, cluster.MemberStatus{ID: "n3"}))
	for name, c := range map[string]struct {
		given []setup
		lasts time.Duration
		acts  string
	}{
		"not at once":          {given(peer), rediscoverAfter - 1, ""},
		"again after a second": {given(peer), rediscoverAfter + time.Second, calls + "; " + calls},
		"then less often":      {given(peer), 8 * time.Second, strings.Repeat(calls+"; ", 2) + calls},
		"it has a leader":      {given(peer, func(s *scene) { s.leader = "n2" }), 5 * time.Second, ""},
		"it was removed":       {given(peer, func(s *scene) { s.removed = true }), 5 * time.Second, ""},
		"nobody answers":       {given(silent(otherAddr)), 5 * time.Second, ""},
		"another cluster does": {given(answers(otherAddr, leaderless("n2", "theirs"))), 5 * time.Second, ""},
		"a recovered one does": {given(answers(otherAddr, leaderless("n2", recoveredID))), 5 * time.Second, ""},
		"a removed node does":  {given(answers(otherAddr, with(&cluster.ClusterStatus{NodeID: "n2", ClusterID: "ours"}, lostSelf))), 5 * time.Second, ""},
		"it finds itself":      {given(answers(otherAddr, leaderless("n1", "ours"))), 5 * time.Second, ""},
	} {
		play(t, name, append(given(memberOf(3)), c.given...), func(s *scene) {
			s.run(c.lasts)
			s.wantActs(c.acts)
		})
	}
	play(t, "it has yet to learn its cluster's id", given(peer, func(s *scene) { s.voters = 3 }), func(s *scene) {
		s.run(rediscoverAfter)
		s.wantActs(calls)
	})
}

func TestMemberKeepsCallingARecoveredCluster(t *testing.T) {
	const calls = "announce to peer of n2"
	recovered := answers(otherAddr, leaderless("n2", recoveredID))
	wentOn := func(s *scene) { testenv.Must(s.t, s.dir.SetNotSuccessor(recoveredID)) }
	for name, c := range map[string]struct {
		given []setup
		met   bool
		acts  string
	}{
		"it has no reason":        {given(memberOf(3), recovered), false, ""},
		"it has met that cluster": {given(memberOf(3), recovered, inBook("n3", thirdAddr, ledBy("n3", "ours"))), true, calls},
		"it has gone on":          {given(memberOf(3), recovered, wentOn), false, calls},
		// A sole voter calls before it leads, and again when it has begun to.
		"it is alone":        {given(memberOf(1), recovered, wentOn, silent(thirdAddr)), false, calls + "; " + calls},
		"join names its own": {given(memberOf(1), answers(otherAddr, leaderless("n2", "ours"))), false, ""},
	} {
		play(t, name, c.given, func(s *scene) {
			s.leader = "n1"
			if c.met {
				s.peers = recoveredID
			}
			s.run(watchPause - 1)
			s.wantActs(c.acts)
		})
	}
}

func TestWhenAnOldCopyAwaitsOthers(t *testing.T) {
	oldCopy := func(s *scene) {
		s.cfg.Settings.OldCopy = true
		s.status.OldCopy = "it was started with --old-copy"
	}
	copied := func(more ...setup) []setup { return append(given(memberOf(1), oldCopy), more...) }
	empty := answers(otherAddr, waiting("n2"))
	standby := cluster.MemberStatus{ID: "n2"}
	for name, c := range map[string]struct {
		given          []setup
		atStart, later bool
		warnings       int
	}{
		"it is no old copy":         {given(memberOf(1), sized(3)), false, false, 0},
		"only a member says so":     {given(memberOf(1), sized(3), func(s *scene) { s.status.OldCopy = "evidence" }), false, false, 0},
		"it has no state":           {given(oldCopy, sized(3)), false, false, 0},
		"the settings name nobody":  {copied(sized(1)), false, false, 0},
		"they ask for two":          {copied(sized(2)), true, true, 1},
		"the other is empty":        {copied(sized(2), empty, silent(ownAddr)), true, false, 0},
		"the other is silent":       {copied(silent(otherAddr)), true, true, 1},
		"it knows other voters":     {given(memberOf(3), oldCopy, silent(otherAddr)), true, true, 0},
		"the other has become one":  {copied(answers(otherAddr, leaderless("n2", "ours"))), true, true, 1},
		"the other has no vote":     {copied(answers(otherAddr, with(&cluster.ClusterStatus{ClusterID: "ours"}, lostSelf, standby))), true, false, 0},
		"it is in another cluster":  {copied(answers(otherAddr, leaderless("n2", "theirs"))), true, false, 0},
		"the cluster was recovered": {copied(answers(otherAddr, leaderless("n2", recoveredID))), true, true, 1},
	} {
		play(t, name, c.given, func(s *scene) {
			isOldCopy, err := s.Check(fakeNode{s}, s.book())
			if isOldCopy != s.cfg.Settings.OldCopy || err != nil {
				s.t.Errorf("it starts as an old copy: %t, %v", isOldCopy, err)
			}
			atStart := s.AwaitsOthers()
			s.run(time.Second)
			if atStart != c.atStart || s.AwaitsOthers() != c.later {
				s.t.Errorf("it awaits them at its start: %t, and later: %t", atStart, s.AwaitsOthers())
			}
			s.wantLogged("does not lead", c.warnings)
		})
	}
	play(t, "it has caught up", copied(silent(otherAddr)), func(s *scene) {
		time.AfterFunc(time.Second, func() { s.edit(func() { s.status.OldCopy = "" }) })
		s.run(2 * time.Second)
		if s.AwaitsOthers() {
			s.t.Error("it still awaits others")
		}
	})
}
