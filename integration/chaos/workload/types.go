package workload

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/workloads"
)

// SmallEntryBytes is the least limit of a log entry that a server accepts. The large elements of the workload "types"
// exceed it.
const SmallEntryBytes = 64 << 10

// The history of "types" has its large elements in every read, so it would outgrow its file at a higher rate.
const (
	typesClientsMax = 4
	typesRateMax    = 100 // operations per second
)

// types runs the clients of package workloads, which cover every type of value and compare indexes with the history.
type types struct {
	*run
	clients []*workloads.Client // by id; empty if the indexes could not be defined
}

func newTypes(r *run) Workload {
	r.o.Clients = min(r.o.Clients, typesClientsMax)
	r.pace.interval = max(r.pace.interval, time.Second/typesRateMax)
	return &types{run: r}
}

// Run implements Workload.
func (w *types) Run(ctx context.Context) {
	if !w.defineIndexes(ctx) {
		return
	}
	for id := range w.o.Clients {
		w.clients = append(w.clients, workloads.NewClient(workloads.Options{
			Prefix: w.prefix, ID: id, LargeBytes: SmallEntryBytes, Rand: w.rng(id).IntN,
			Violation: func(format string, args ...any) {
				w.addViolations(fmt.Sprintf("at %s: ", time.Duration(w.now())) + fmt.Sprintf(format, args...))
			},
		}))
	}
	w.drive(ctx, func(c *client) {
		for c.begin() {
			w.clients[c.id].Step(typedConn{c})
		}
	})
}

// defineIndexes repeats each definition until it is in force. It returns false if ctx is done first.
func (w *types) defineIndexes(ctx context.Context) bool {
	c := newClient(ctx, w.run, 0)
	defer c.close()
	for _, words := range workloads.Definitions(w.prefix) {
		for {
			replies, _, err := c.roundTrip(words)
			if err == nil && (!replies[0].IsError() || strings.Contains(replies[0].Str, "already exists")) {
				break
			}
			c.disconnect()
			c.turn++
			if !sleep(ctx, retryPause) {
				return false
			}
		}
	}
	return true
}

// Final implements Workload. It reads through one node, because the digests show that all have the same keys.
func (w *types) Final(ctx context.Context) error {
	if len(w.clients) == 0 {
		return fmt.Errorf("%s: the indexes were never defined", w.name)
	}
	c := newClient(ctx, w.run, longTimeoutEvery-1)
	defer c.close()
	for _, each := range w.clients {
		for !each.Check(typedConn{c}) {
			if !sleep(ctx, finalPause) {
				return fmt.Errorf("%s: a value cannot be read: %w", w.name, context.Cause(ctx))
			}
		}
	}
	return nil
}

// Check implements Workload.
func (w *types) Check() Report { return w.result() }

// typedConn implements workloads.Conn.
type typedConn struct{ *client }

var outcomes = map[check.Outcome]command.Outcome{
	check.Acked: command.Applied, check.Refused: command.Refused, check.Unknown: command.Unknown,
}

func (c typedConn) Write(words ...string) command.Outcome {
	_, outcome, _ := c.write(words...)
	return outcomes[outcome]
}

func (c typedConn) Read(words ...string) ([]string, bool) {
	v, _, ok := c.query(words...)
	return appendScalars(nil, v), ok
}

func appendScalars(texts []string, v respclient.Value) []string {
	if text := v.Text(); text != "" {
		texts = append(texts, text)
	}
	for _, e := range v.Elems {
		texts = appendScalars(texts, e)
	}
	return texts
}
