package resp_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// steppedBackend calls the next of its hooks before each read or proposal.
type steppedBackend struct {
	resp.Backend
	hooks chan func()
}

func (b steppedBackend) View(calls []command.Call, o command.ReadOptions, r command.Reply) bool {
	(<-b.hooks)()
	return b.Backend.View(calls, o, r)
}

func (b steppedBackend) Propose(ps ...*command.Proposal) {
	(<-b.hooks)()
	b.Backend.Propose(ps...)
}

// A read that waits for a leader can outlast the write deadline. If its reply were left out, the client would take the
// next one for it.
func TestRepliesHaveNoGap(t *testing.T) {
	for _, c := range []struct {
		commands, want string
		closing        bool
	}{
		{"KEYS k, INCR n", "closed", false},
		{"DBSIZE, INCR n", "0 1", true},
		{"DBSIZE", "0", true},
	} {
		hooks := make(chan func(), 2)
		s := resptest.StartWith(t, func(o *resp.Options) { o.Backend = steppedBackend{o.Backend, hooks} })
		hooks <- func() {
			if c.closing {
				s.CloseWhenAnswered()
			}
			s.SetWriteDeadlines(time.Now())
			s.AgeReplies()
		}
		hooks <- func() { s.SetWriteDeadlines(time.Time{}) }
		expectPipeline(t, s.Dial(t), c.commands, c.want)
	}
}
