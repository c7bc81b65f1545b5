package resp_test

import (
	"slices"
	"strings"
	"testing"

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
