package fault

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/workloads"
)

// backlogKinds run scripts beyond the usual step limit. Those that work off data must finish, and the others must leave
// no trace.
var backlogKinds = []*Kind{{Name: "backlog-scripts", inject: backlogScripts}}

func backlogScripts(_ context.Context, f *Fault) (string, error) {
	ctx, cancel := context.WithCancel(f.c.ctx)
	var wg sync.WaitGroup
	var wrong error
	wg.Go(func() { wrong = f.c.workOffBacklogs(ctx) })
	f.onEnd(func() error {
		cancel()
		wg.Wait()
		return wrong
	})
	return "on the leader", nil
}

// workOffBacklogs runs until ctx ends or a reply is wrong. Other faults may keep any script from running.
func (c *Cluster) workOffBacklogs(ctx context.Context) error {
	scripts := []string{workloads.FillBacklog, workloads.OverrunBacklog, workloads.FillBacklog, workloads.TrimBacklog}
	trimmed, stopped := 0, 0
	for i := 0; tick.Sleep(ctx, greedyGap); i++ {
		leader := c.Leader(ctx)
		if leader == nil {
			continue
		}
		source := scripts[i%len(scripts)]
		reply, err := leader.do(greedyTimeout, "EVAL", source, "1", "{"+c.fillerKey+"}backlog")
		text := fmt.Sprint(err)
		atLimit := strings.Contains(text, "script-max-steps") // A level without credit does not name the setting.
		switch {
		case strings.Contains(text, ": TORN"), atLimit && source != workloads.OverrunBacklog:
			return err
		case atLimit:
			stopped++
		case source == workloads.TrimBacklog:
			trimmed += int(reply.Int)
		}
	}
	c.o.Log("backlog-scripts: %d were trimmed, and %d endless scripts were stopped", trimmed, stopped)
	return nil
}
