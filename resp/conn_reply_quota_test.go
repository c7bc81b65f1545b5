package resp_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// A reply that the node has no memory for is replaced, and the error tells a read from a write that was applied.
func TestReplyTooLargeForTheNode(t *testing.T) {
	s := resptest.StartWith(t, func(o *resp.Options) { o.MemoryLimit = 32 << 20 })
	c := s.Dial(t)
	value := strings.Repeat("v", 1<<20)
	text(t, c, "SET", "k", value)
	text(t, c, "SETRANGE", "long", "15000000", "x")
	for _, step := range []struct {
		want string
		args []string
	}{
		{"OOM the reply", append([]string{"MGET"}, slices.Repeat([]string{"k"}, 200)...)},
		{"OOM the reply", []string{"GET", "long"}},
		{"UNKNOWN the command was executed", []string{"GETDEL", "long"}},
		{value, []string{"GET", "k"}},
	} {
		if got, _ := c.Do(step.args...); !strings.HasPrefix(got.Str, step.want) {
			t.Errorf("%s %s: %.80q", step.args[0], step.args[1], got.Str)
		}
	}
	expect(t, c, "0", "EXISTS", "long")
}

// The node has room for one large reply at a time.
func TestRoomForRepliesComesBack(t *testing.T) {
	s := resptest.StartWith(t, func(o *resp.Options) { o.MemoryLimit = 64 << 20 })
	c := s.Dial(t)
	text(t, c, "SETRANGE", "k", "14000000", "x")
	served := func() bool {
		v, err := c.Do("GETRANGE", "k", "1", "-1")
		return err == nil && !v.IsError()
	}
	slow := s.Dial(t)
	send(t, slow, "GETRANGE", "k", "1", "-1")
	testenv.Eventually(t, "the slow client has its reply", func() bool {
		return strings.Contains(text(t, c, "INFO", "commandstats"), "getrange")
	})
	if served() {
		t.Fatal("a second reply fits")
	}
	testenv.Must(t, slow.Close())
	testenv.Eventually(t, "the reply of a client that has left is freed", served)

	muted := s.Dial(t)
	sendRaw(t, muted, "CLIENT REPLY OFF\r\nGETRANGE k 1 -1\r\nSET done 1\r\n")
	testenv.Eventually(t, "the muted client is done", func() bool { return text(t, c, "EXISTS", "done") == "1" })
	testenv.Eventually(t, "a reply that was never sent is freed", served)
}
