package proxy

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/sdnotify"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// drainMargin is added to the timeout to give the time that clients get at a shutdown.
const drainMargin = 5 * time.Second

// baseMemoryBytes is about what the process needs besides its buffers.
const baseMemoryBytes = 40 << 20

// Run is the whole process of a proxy. It serves until ctx ends or another process takes over, and
// then answers what is in flight. It fails if popped elements may not have been put back.
func Run(ctx context.Context, cfg Config) error {
	p, err := Start(cfg)
	if err != nil {
		return err
	}
	if os.Getenv("GOMEMLIMIT") == "" { // The collector would let the heap grow to twice the buffers.
		debug.SetMemoryLimit(p.cfg.MemoryMax + p.cfg.MemoryMax/4 + baseMemoryBytes)
	}
	sdnotify.Send("READY=1", p.cfg.Log)
	select {
	case <-ctx.Done():
	case <-p.replaced:
	}
	p.cfg.Log.Info("stopping", "clients", p.clients.Load())
	if len(cfg.Activated) > 0 {
		p.finishLaggards(p.cfg.Timeout + drainMargin)
	}
	draining, cancel := context.WithTimeout(context.Background(), p.cfg.Timeout+drainMargin)
	defer cancel()
	p.Shutdown(draining)
	if n := p.shared.Cancellations.Pops(); n > 0 {
		return fmt.Errorf("the cluster has not confirmed the end of %s in time, so elements that no client has received "+
			"may be lost", terminal.Count(n, "pop"))
	}
	return nil
}
