package fault

import (
	"context"
	"errors"
	"sync"
)

// processKinds kill or pause processes. Revive restarts the killed ones. Data sent to a paused process queues up in its
// sockets.
var processKinds = []*Kind{
	{Name: "kill9-one", inject: nodeFault(anyOne, kill, nil)},
	{Name: "kill9-leader", inject: nodeFault(theLeader, kill, nil)},
	{Name: "kill9-majority", inject: nodeFault(aMajority, kill, nil)},
	{Name: "kill9-all", inject: nodeFault(all, kill, nil)},
	{Name: "pause-leader", inject: nodeFault(theLeader, (*Node).Pause, (*Node).Continue)},
	{Name: "pause", inject: nodeFault(oneOf(anyOne, aMajority), (*Node).Pause, (*Node).Continue)},
}

func kill(n *Node) error {
	n.Kill9()
	return nil
}

// nodeFault returns a fault that applies begin to all victims concurrently, and heals them with end if that is not nil.
func nodeFault(pick target, begin, end func(*Node) error) injection {
	return func(ctx context.Context, f *Fault) (string, error) {
		victims, err := pick(ctx, f.c, f.r)
		if err != nil {
			return "", err
		}
		if end != nil {
			f.onEnd(func() error { return inParallel(victims, end) })
		}
		return ids(victims), inParallel(victims, begin)
	}
}

func inParallel[T any](items []T, do func(T) error) error {
	errs := make([]error, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { errs[i] = do(item) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
