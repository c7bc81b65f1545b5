package nodesim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	crowdSize = 150
	// crowdPause is how long a member of the crowd waits or idles between two writes.
	crowdPause = 3 * time.Second
)

// crowd brings many clients to the proxy at once, and kills a node under them. Computing takes no time in a simulation,
// so this tries the queues and limits on their way.
func (w *world) crowd(m *machine) {
	a := w.proxied
	if a == nil || a.history() == "" {
		return
	}
	staying, leave := context.WithCancel(w.ctx)
	var members sync.WaitGroup
	defer members.Wait()
	defer leave()
	for i := range crowdSize {
		members.Go(func() { a.runCrowdMember(staying, i) })
	}
	time.Sleep(crowdPause) // Their second writes are about to leave.
	w.challenge(m.shard, []*machine{m})
}

// runCrowdMember counts. In between, every other member waits for a job that never comes.
func (a *proxied) runCrowdMember(ctx context.Context, number int) {
	c := a.newConn()
	defer c.close()
	history := a.history()
	commands := [][]string{{"INCR", fmt.Sprint("p:crowd:", time.Now().UnixNano(), ":", number)}}
	if number%2 == 1 {
		commands = append(commands, []string{"BLPOP", "p:no-jobs", fmt.Sprint(crowdPause.Seconds())})
	}
	var known book
	for ctx.Err() == nil {
		sent := time.Now()
		replies := c.exchange(commands, func() {})
		if a.history() != history {
			return
		}
		for _, reply := range replies {
			if reply.IsError() && a.expectsNoErrors(sent) {
				a.w.violatef("an error behind the proxy for one death: a member of a crowd gets %q", reply.Str)
			}
		}
		a.checkCount(&known, replies[0])
		tick.Sleep(ctx, time.Until(sent.Add(crowdPause)))
	}
}
