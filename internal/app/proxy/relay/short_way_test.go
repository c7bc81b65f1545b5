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
