package election

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
)

const never = time.Duration(-1)

// firstCampaign runs the failure detector, and returns after how long it has made Raft campaign.
func (n *node) firstCampaign() time.Duration {
	began := time.Now()
	for range 100 {
		wait := n.detector.check()
		if n.campaigns > 0 {
			return time.Since(began)
		}
		time.Sleep(wait)
	}
	return never
}

func TestWhoCampaignsAndWhen(t *testing.T) {
	suspicion := parttest.Profile.Suspicion
	turn := suspicion / rankDivisor
	for name, c := range map[string]struct {
		prepare func(*node)
		want    time.Duration
	}{
		"the leader is silent":          {func(*node) {}, suspicion},
		"it has disconnected":           {func(n *node) { n.Disconnected("n3") }, 0},
		"another node has disconnected": {func(n *node) { n.Disconnected("n4") }, suspicion},
		"both have":                     {func(n *node) { n.Disconnected("n3"); n.Disconnected("n4") }, 0},
		"it has connected again":        {func(n *node) { n.Disconnected("n3"); n.RecordContact("n3") }, suspicion},
		"another node has called":       {func(n *node) { n.Disconnected("n3"); n.RecordContact("n4") }, 0},
		"its predecessor disconnected":  {func(n *node) { n.Disconnected("n3"); n.Leader = "n4" }, suspicion},
		"it was found gone":             {func(n *node) { n.findLeaderGone() }, 0},
		"that verdict was wrong":        {func(n *node) { n.findLeaderGone(); n.RecordContact("n3") }, suspicion},
		"that was an earlier term":      {func(n *node) { n.findLeaderGone(); n.Term++ }, suspicion},

		"no leader is known": {func(n *node) { n.Leader = "" }, suspicion},
		"it has just voted":  {func(n *node) { n.Leader = ""; n.lastContact = time.Now() }, 2 * suspicion},

		"a voter comes first":     {func(n *node) { n.addServer("n1", raft.Voter) }, suspicion + turn},
		"a non-voter does not":    {func(n *node) { n.addServer("n1", raft.Nonvoter) }, suspicion},
		"a better leader":         {func(n *node) { n.ranks = map[string]int{"n4": -1} }, suspicion + turn},
		"a worse leader":          {func(n *node) { n.addServer("n1", raft.Voter); n.ranks = map[string]int{"n1": 1} }, suspicion},
		"the dead one was better": {func(n *node) { n.ranks = map[string]int{"n3": -1} }, suspicion},
		"it is a poor leader":     {func(n *node) { n.delay = time.Second }, suspicion + time.Second},
		"it has yielded":          {func(n *node) { n.findLeaderGone(); n.detector.yield() }, suspicion / 2},

		"it is a candidate":  {func(n *node) { n.Role = raft.Candidate }, never},
		"it is not admitted": {func(n *node) { n.inactive = true }, never},
		"its brake is on":    {func(n *node) { n.Brake.Preset(new(raft.Config)) }, never},
		"it has no vote":     {func(n *node) { n.Servers[0].Suffrage = raft.Nonvoter }, never},
		"it is no member":    {func(n *node) { n.Servers = n.Servers[2:] }, never},
		"it is the leader":   {func(n *node) { n.Leader = "n2" }, never},

		"the leader calls during the test": {func(n *node) {
			n.listen = func() error {
				time.Sleep(time.Millisecond)
				n.RecordContact("n3")
				return errNobodyListens
			}
		}, never},
		"a term begins during the test": {func(n *node) {
			n.listen = func() error { n.Term++; return errNobodyListens }
		}, never},
		"it yields during the pre-vote": {func(n *node) {
			n.preVote = func(raft.ServerID) (bool, error) { n.detector.yield(); return true, nil }
		}, never},
		"a term begins after the pre-vote": {func(n *node) { n.beforeCampaign = func() { n.Term++ } }, never},
		"Raft campaigns by itself":         {func(n *node) { n.beforeCampaign = func() { n.Role = raft.Candidate } }, never},
		"it loses the pre-vote": {func(n *node) {
			n.preVote = func(raft.ServerID) (bool, error) { return false, nil }
		}, never},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t)
			c.prepare(n)
			if got := n.firstCampaign(); got != c.want {
				t.Errorf("%s: it campaigned after %v, want %v", name, got, c.want)
			}
		})
	}
}

// A verdict lets other candidates' requests through, so it matters even if this node does not campaign.
func TestNoVerdictWithoutCause(t *testing.T) {
	for name, prepare := range map[string]func(*node){
		"a candidate":         func(n *node) { n.Role = raft.Candidate },
		"a term has begun":    func(n *node) { n.listen = func() error { n.Term++; return errNobodyListens } },
		"there is no leader":  func(n *node) { n.Leader = "" },
		"the leader is alive": func(n *node) { n.listen = func() error { n.RecordContact("n3"); return nil } },
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t)
			prepare(n)
			n.firstCampaign()
			if gone := n.detector.gone.Load(); gone != nil {
				t.Errorf("%s: it has found %v gone", name, *gone)
			}
		})
	}
}

func TestPreVoteNeedsAMajority(t *testing.T) {
	const no, fails, hangs = 'n', 'f', 'h'
	for answers, want := range map[string]struct {
		won   bool
		after time.Duration
	}{
		"yyn": {true, 0}, "yhy": {true, 0}, "ynn": {false, 0}, "yfn": {false, 0}, "ynh": {false, parttest.Profile.Suspicion},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t)
			n.addServer("n5", raft.Voter)
			n.addServer("n6", raft.Voter)
			n.addServer("n7", raft.Nonvoter)
			n.detector.watched = n.cfg.Raft.Leadership()
			n.preVote = func(id raft.ServerID) (bool, error) {
				switch answers[id[1]-'4'] {
				case hangs:
					<-n.cfg.Stopping
				case fails:
					return true, parttest.ErrDown
				}
				return answers[id[1]-'4'] != no, nil
			}
			began := time.Now()
			if won := n.detector.preVote(); won != want.won || time.Since(began) != want.after {
				t.Errorf("%s: won is %t after %v", answers, won, time.Since(began))
			}
			synctest.Wait()
			if got := fmt.Sprint(n.asked); got != "[n4 n5 n6]" {
				t.Errorf("%s: it has asked %s", answers, got)
			}
		})
	}
}

func TestUnreachableVoterIsAskedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.preVote = func(raft.ServerID) (bool, error) {
			<-n.cfg.Stopping
			return false, parttest.ErrDown
		}
		after := n.firstCampaign()
		synctest.Wait()
		if after != never || len(n.asked) != 1 {
			t.Errorf("it has asked %v", n.asked)
		}
	})
}

func TestBrakeChangesTheTimeoutsOnce(t *testing.T) {
	n := newNode(t)
	for _, needed := range []bool{false, true, true, false} {
		if on, err := n.Brake.Update(func() bool { return needed }); on != needed || err != nil {
			t.Errorf("on is %t: %v", on, err)
		}
	}
	if want := []time.Duration{brakedTimeout, parttest.Profile.Election}; !slices.Equal(n.reloads, want) {
		t.Errorf("Raft was given the timeouts %v", n.reloads)
	}
}
