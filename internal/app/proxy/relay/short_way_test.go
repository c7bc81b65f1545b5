package relay

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func sessionWithShortWay(now time.Time, pipeline string) *Session {
	s := New(newShared(), &Shard{HasShortWay: func() bool { return true }}, new(recorder), Client{})
	for words := range strings.SplitSeq(pipeline, ",") {
		s.FromClient(now, respclient.AppendCommand(nil, strings.Fields(words)...))
	}
	return s
}

func TestWhichCommandsTakeTheShortWay(t *testing.T) {
	now := time.Unix(1e9, 0)
	for want, pipelines := range map[Place][]string{
		OrNear: {
			"GET k", "SET k v EX 5", "PING", "AUTH p, SELECT 1, CLIENT SETINFO lib-name x", "WATCH k, UNWATCH, MULTI, INCR k, EXEC",
			"BLPOP q 0", "XREAD BLOCK 0 STREAMS s $", "SCAN 0", "WAIT 1 0",
		},
		WithListeners | OrNear: {"EVAL return 0", "FCALL f 0"},
		WithListeners:          {"PUBLISH c m", "SUBSCRIBE c", "EVAL return 0, CLIENT ID", "CLIENT TRACKING ON", "EVAL return 0, INFO"},
		AtLeader: {
			"INFO", "CONFIG GET x", "ACL SETUSER u", "CLIENT LIST", "MONITOR", "FT.SEARCH ix *", "NEWCOMMAND",
			"RPOP q", "SET k v NX", "GET k, LMOVE a b LEFT LEFT, GET k",
		},
	} {
		for _, pipeline := range pipelines {
			if got := sessionWithShortWay(now, pipeline).place(now); got != want {
				t.Errorf("%s goes to the place %d, want %d", pipeline, got, want)
			}
		}
	}
}

func TestConnectionStaysWithTheLeaderForAWhile(t *testing.T) {
	now := time.Unix(1e9, 0)
	operator, failed := sessionWithShortWay(now, "INFO, GET k"), sessionWithShortWay(now, "GET k")
	operator.place(now)
	operator.in.pop()
	failed.NodeLost(now, Died)
	for name, s := range map[string]*Session{"INFO": operator, "a failure": failed} {
		if soon, later := s.place(now.Add(leaderStay-1)), s.place(now.Add(leaderStay)); soon != AtLeader || later != OrNear {
			t.Errorf("after %s the places are %d and %d", name, soon, later)
		}
	}
}

// nearFollower is the Ports of a Session that is connected to the follower next to the proxy.
type nearFollower struct{ *recorder }

func (nearFollower) Misplaced(p Place) bool { return p&OrNear == 0 }

// The voters can only confirm a leader, so a follower has to confirm its reads itself.
func TestReadOnTheShortWayIsCountedAndAsksNoVoters(t *testing.T) {
	atLeader, atFollower := &recorder{quorum: 9}, &recorder{quorum: 9}
	for _, c := range []struct {
		ports    Ports
		recorder *recorder
		want     string
		counted  int64
	}{
		{atLeader, atLeader, "node READ 9 1, GET k", 0},
		{nearFollower{atFollower}, atFollower, "node GET k", 1},
	} {
		shared := newShared()
		s := greetedSession(shared, &Shard{HasShortWay: func() bool { return true }}, c.ports, Client{})
		c.recorder.take()
		s.FromClient(time.Unix(1e9, 0), respclient.AppendCommand(nil, "GET", "k"))
		if got, counted := c.recorder.take(), shared.Counters.ShortWay.Load(); got != c.want || counted != c.counted {
			t.Errorf("got %q and the count %d, want %q and %d", got, counted, c.want, c.counted)
		}
	}
}
