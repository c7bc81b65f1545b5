package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// resentCodes begin the errors on which go-redis sends a whole pipeline again, if its first command gets one.
var resentCodes = []string{
	"CLUSTERDOWN ", "TRYAGAIN ", "LOADING ", "READONLY ", "MASTERDOWN ", "NOREPLICAS ", "ERR max number of clients reached",
}

// resendsMax is the default of MaxRetries in go-redis.
const resendsMax = 3

// resend sends pipelines over several slots through the proxy, and sends them again when go-redis would. No write may
// run twice.
//
// A client has keys of its own, and numbers its pipelines. Each write is "SET key number GET", so its reply names the
// last pipeline that has written the key. A write that finds its own number has run before.
type resend struct {
	*run
	resent atomic.Int64
}

func newResend(r *run) Workload { return &resend{run: r} }

// Run implements Workload.
func (w *resend) Run(ctx context.Context) {
	w.drive(ctx, func(c *client) {
		keys := w.ownKeys(c)
		refused := map[string][]string{} // has the numbers that each key has refused since its last acknowledged write
		for number := 1; c.begin(); number++ {
			pipeline := w.draw(c, keys, strconv.Itoa(number))
			replies, inDoubt := w.send(c, pipeline)
			for i, reply := range replies {
				w.judge(c, pipeline[i], reply, inDoubt, refused)
			}
		}
	})
}

// draw returns a pipeline that names no key twice.
func (w *resend) draw(c *client, keys []string, number string) (pipeline [][]string) {
	for _, i := range c.rng.Perm(len(keys))[:2+c.rng.IntN(len(keys)-1)] {
		if c.rng.IntN(4) == 0 {
			pipeline = append(pipeline, []string{"GET", keys[i]})
		} else {
			pipeline = append(pipeline, []string{"SET", keys[i], number, "GET"})
		}
	}
	return pipeline
}

// send returns the replies of the last try. inDoubt is set if an earlier try may have run a write.
func (w *resend) send(c *client, pipeline [][]string) (replies []respclient.Value, inDoubt bool) {
	for resends := 0; ; resends++ {
		replies, _, err := c.exchange(pipeline...)
		if resends == resendsMax || !w.resends(c, replies, err) {
			return replies, inDoubt
		}
		w.resent.Add(1)
		inDoubt = inDoubt || slices.ContainsFunc(replies, func(v respclient.Value) bool {
			return c.outcomeOf(v, nil) != check.Refused
		})
		sleep(c.ctx, retryPause)
	}
}

// resends follows go-redis, except where the manual admits a write that runs twice: after the death of the proxy, and
// after a timeout, at which a reply may have left the proxy. The workload "impatient" can tell that case.
func (w *resend) resends(c *client, replies []respclient.Value, err error) bool {
	if err != nil {
		return c.proxyLives() && !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, errNotSent)
	}
	first := replies[0]
	return first.IsError() && slices.ContainsFunc(resentCodes, func(code string) bool { return strings.HasPrefix(first.Str, code) })
}

func (w *resend) judge(c *client, words []string, reply respclient.Value, inDoubt bool, refused map[string][]string) {
	outcome, key := c.outcomeOf(reply, words), words[1]
	c.count([][]string{words}, outcome)
	if outcome == check.Acked && slices.Contains(refused[key], reply.Str) {
		w.addViolations(fmt.Sprintf("%s: %s holds %s, whose write was refused", w.name, key, reply.Str))
	}
	if words[0] == "GET" {
		return
	}
	switch number := words[2]; {
	case outcome == check.Refused && !inDoubt:
		refused[key] = append(refused[key], number)
	case outcome == check.Acked && reply.Str == number:
		w.addViolations(fmt.Sprintf("%s: the write of %s to %s RAN TWICE, at %.1fs", w.name, number, key, w.seconds()))
	}
	if outcome == check.Acked {
		delete(refused, key)
	}
}

// Final implements Workload. The replies have shown everything.
func (w *resend) Final(context.Context) error { return nil }

// Check implements Workload.
func (w *resend) Check() Report {
	report := w.result()
	report.Details = fmt.Sprintf("%d pipelines were sent again", w.resent.Load())
	return report
}
