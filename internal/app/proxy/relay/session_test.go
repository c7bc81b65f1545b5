package relay

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A server that does not know the greeting would take every client for a local one.
func TestServerThatRejectsTheGreetingGetsNoCommand(t *testing.T) {
	r := new(recorder)
	s := New(newShared(), new(Shard), r, Client{Addr: "192.0.2.1:5"})
	s.Connected()
	s.FromClient(time.Now(), []byte("PING\r\n"))
	if got := r.take(); got != "node CLIENT 192.0.2.1:5, HELLO, INFO; connect" {
		t.Errorf("greeting: %s", got)
	}
	s.FromNode(time.Now(), encodeReplies("-OLD"))
	if got := r.take(); got != "connect" {
		t.Errorf("after the refusal: %s", got)
	}
}

func TestLargeCommandsNeedALogin(t *testing.T) {
	for _, tc := range []struct{ login, loginReply, header, want string }{
		{"PING\r\n", "-NOAUTH", "*11\r\n", "app -ERR; close"},
		{"AUTH x\r\n", "-WRONGPASS", "*3\r\n$3\r\nSET\r\n$20000\r\n", "app -ERR; close"},
		{"RESET\r\n", "+RESET", "*11\r\n", "app -ERR; close"},
		{"PING\r\n", "-NOAUTH", "*10\r\n$16384\r\n", ""},
		{"AUTH p\r\n", "+OK", "*11\r\n$20000\r\n", ""},
	} {
		r := new(recorder)
		s := New(newShared(), new(Shard), r, Client{})
		s.Connected()
		s.FromClient(time.Now(), []byte(tc.login))
		s.FromNode(time.Now(), encodeReplies("ours -NOAUTH"))
		s.FromNode(time.Now(), encodeReplies(tc.loginReply))
		r.take()
		s.FromClient(time.Now(), []byte(tc.header))
		if got := r.take(); got != tc.want {
			t.Errorf("%q after %s: %s", tc.header, tc.loginReply, got)
		}
	}
}

// warmSession returns a function that takes a pipeline through a Session.
func warmSession() func() {
	now := time.Now()
	r := new(recorder)
	shared, shard := newShared(), new(Shard)
	shard.links.put(heldLink{id: "1234567890123", used: now})
	s := New(shared, shard, r, Client{})
	s.Connected()
	s.FromNode(now, encodeReplies("ours +info"))
	commands := respclient.AppendCommand(respclient.AppendCommand(nil, "SET", "key", "value"), "GET", "key")
	replies := encodeReplies("+OK +OK $5 value")
	return func() {
		s.FromClient(now, commands)
		s.FromNode(now, replies)
		r.client = r.client[:0]
		r.node = r.node[:0]
	}
}

func TestCommandsAllocateNothing(t *testing.T) {
	// The race detector makes pools drop a part of what they get, which is less than one buffer a run.
	if n := testing.AllocsPerRun(1000, warmSession()); n >= 1 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkRoundTrip(b *testing.B) {
	run := warmSession()
	for b.Loop() {
		run()
	}
}

// No input of an application or a node may make a Session panic, however it is cut.
func FuzzSession(f *testing.F) {
	f.Add([]byte("MULTI\r\nSELECT 1\r\nSET k v\r\nEXEC\r\nSUBSCRIBE a\r\n"), encodeReplies("+OK +OK +QUEUED +QUEUED *2 +OK +OK"), uint8(3))
	f.Add([]byte("*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n\r\n*0\r\nBLPOP q 1\r\n*x"), encodeReplies("+OK :5 +OK -UNKNOWN +OK *1 :1"), uint8(1))
	f.Fuzz(func(t *testing.T, commands, replies []byte, piece uint8) {
		now := time.Unix(1e9, 0)
		s := New(newShared(), new(Shard), new(recorder), Client{})
		for len(commands)+len(replies) > 0 && s.phase != closed {
			n := min(int(piece)+1, len(commands))
			s.FromClient(now, commands[:n])
			commands = commands[n:]
			if s.phase == connecting {
				s.Connected()
			}
			n = min(int(piece)+1, len(replies))
			if s.phase.conversing() || s.phase == passing {
				s.FromNode(now, replies[:n])
			}
			replies = replies[n:]
			now = now.Add(time.Duration(piece) * time.Millisecond)
			s.Tick(now)
		}
	})
}
