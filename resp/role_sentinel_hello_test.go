package resp

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// A Sentinel's reconfiguration moves no leadership, kills no client and starts no import. A running import learns its
// source's new address.
func TestSentinelReconfigures(t *testing.T) {
	for _, x := range []struct {
		name, slaveOf string
		imports       bool
		want, asked   string
	}{
		{"a replica of a Redis", "10.0.0.9 6379", false, "[OK OK 0 0]", ""},
		{"a replica of another member", "127.0.0.1 2", false, "[OK OK 0 0]", ""},
		{"its source was failed over", "10.0.0.9 6379", true, "[OK OK 0 0]", "source 10.0.0.9:6379"},
		{"it is promoted in the middle of an import", "no one", true, "[OK OK 0 0]", ""},
	} {
		f := fakeLeader()
		f.imports = x.imports
		s := newRoleServer(t, f)
		client, sentinel := s.dial(), s.dial()
		do(t, client, "PING")
		for _, words := range []string{"MULTI", "SLAVEOF " + x.slaveOf, "CONFIG REWRITE", "CLIENT KILL TYPE normal", "CLIENT KILL TYPE normal"} {
			do(t, sentinel, strings.Fields(words)...)
		}
		got := do(t, sentinel, "EXEC")
		if asked := strings.Join(f.asked, ","); got != x.want || asked != x.asked {
			t.Errorf("%s: %q, asked %q; want %q, %q", x.name, got, asked, x.want, x.asked)
		}
		do(t, client, "PING") // The client is still connected.
	}
}

// The leader corrects Sentinels that take another member for the master, and ignores those that monitor a Redis.
func TestLeaderAnnouncesToSentinels(t *testing.T) {
	f := fakeLeader()
	s := newRoleServer(t, f)
	say := func(text string) {
		s.events.Route(1, []command.Event{{Class: command.EventMessage, Key: sentinel.HelloChannel, Message: text}})
	}
	say("10.0.0.5,26379,aa,4,redis,10.0.0.9,6379,3")
	say("10.0.0.5,26379,aa,4,ours,127.0.0.1,1,4")
	say("no hello")
	say("10.0.0.5,26379,aa,7,app,127.0.0.1,2,5")
	want := "PUBLISH __sentinel__:hello 127.0.0.1,1," + topology.NodeID("n1") + ",8,app,127.0.0.1,1,8"
	f.await(t, "the Sentinels are told", func(f *fakeRoles) bool { return len(f.asked) > 0 })
	if got := get(f, func() string { return f.asked[0] }); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	say(strings.TrimPrefix(want, "PUBLISH __sentinel__:hello ")) // The log delivers it to this node too.
	testenv.Eventually(t, "all masters are settled", func() bool { return len(s.sentinels.Peers.Outdated("127.0.0.1", "1")) == 0 })
	say("10.0.0.5,26379,aa,9,redis,127.0.0.1,2,9")
	f.await(t, "a Sentinel is told that has come to watch the cluster", func(f *fakeRoles) bool {
		return strings.HasSuffix(f.asked[len(f.asked)-1], ",10,redis,127.0.0.1,1,10")
	})
}
