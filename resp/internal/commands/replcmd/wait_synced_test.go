package replcmd

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
)

// slowMembers is a leader whose followers take these times for an answer. Each has the entry from its second answer on.
type slowMembers struct {
	*node
	delays []time.Duration
}

func (m slowMembers) EachMember(ctx context.Context, talk func(func([]byte) ([]byte, error))) {
	var talks sync.WaitGroup
	for _, delay := range m.delays {
		var applied int64
		ask := func(question []byte) ([]byte, error) {
			if !tick.Sleep(ctx, delay) {
				return nil, ctx.Err()
			}
			applied++
			return members.Answer(question, func(members.Question) ([]members.Row, error) {
				return []members.Row{{Count: applied}}, nil
			})
		}
		talks.Go(func() { talk(ask) })
	}
	talks.Wait()
}

func TestWaitAOFDoesNotWaitForTheSlowestMember(t *testing.T) {
	for script, want := range map[string]time.Duration{
		`WAITAOF 1 0 7 => *2 :1 :0`:    7 * time.Millisecond,
		`WAITAOF 1 1 0 => *2 :1 :1`:    3 * time.Millisecond,
		`WAITAOF 1 2 50 => *2 :1 :1`:   50 * time.Millisecond,
		`WAITAOF 1 2 0 => *2 :1 :2`:    601 * time.Millisecond,
		`WAITAOF 1 3 9000 => *2 :1 :2`: 9 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			n := slowMembers{node: &node{onWait: func() {}}, delays: []time.Duration{time.Millisecond, 300 * time.Millisecond, time.Hour}}
			e := Env{Session: cmdtest.Session(t, 1), Client: n, Backend: n, Members: members.Of(n), Config: config.New()}
			e.Session.LastIndex = 2
			start := time.Now()
			cmdtest.Run(t, Commands, e, script)
			if got := time.Since(start); got != want {
				t.Errorf("%s took %s of virtual time, want %s", script, got, want)
			}
		})
	}
}
