package storage

import (
	"log/slog"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// openProgressInterval is how long a step of Open may take before it is logged, and how often the warning repeats.
const openProgressInterval = 3 * time.Second

// openProgress logs the slow steps of Open. A hung disk returns no error, so the operator would otherwise see nothing.
// It never aborts Open, because a large log or snapshot on a slow disk legitimately takes long.
type openProgress struct {
	mu    sync.Mutex
	path  string
	since time.Time
}

// step records that Open starts to work on path.
func (o *openProgress) step(path dirfd.Path) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.path, o.since = path.String(), time.Now()
}

func (o *openProgress) current() (path string, since time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.path, o.since
}

// watch starts the reporting goroutine and returns a function that stops it. Only tests pass a tick channel.
func (o *openProgress) watch(logger *slog.Logger, tick <-chan time.Time) (end func()) {
	if tick == nil {
		tick = time.Tick(openProgressInterval)
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		var last time.Time // start of the step that was current at the previous tick
		for {
			select {
			case <-tick:
				last = o.report(logger, last)
			case <-stop:
				return
			}
		}
	})
	return func() {
		close(stop)
		wg.Wait()
	}
}

// report logs the current step if it is still the one that started at last. It returns the current step's start time.
func (o *openProgress) report(logger *slog.Logger, last time.Time) time.Time {
	path, since := o.current()
	if since.Equal(last) && !since.IsZero() {
		logger.Warn("still opening the data directory; the disk may be slow or hung",
			"path", path, "waiting", time.Since(since).Round(time.Millisecond))
	}
	return since
}
