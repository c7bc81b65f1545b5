package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	clientsDefault = 8
	// violationsMax is how many violations a report holds. The others are counted.
	violationsMax = 200
	// ackEvery is the resolution of Report.Acks.
	ackEvery = time.Millisecond
)

// run is the state shared by the clients of one workload.
type run struct {
	o    Options
	name string
	// prefix starts every key, so that workloads on the same cluster do not collide.
	prefix string
	pace   pace

	checks chan func() // checks to run while the clients continue; drive creates and closes it

	mu      sync.Mutex // guards what follows
	report  Report
	omitted int // violations beyond violationsMax
	acks    []time.Time
}

func newRun(name string, o Options) *run {
	o.Clients = cmp.Or(o.Clients, clientsDefault)
	o.StaleMax = cmp.Or(o.StaleMax, staleMaxDefault)
	if o.Started.IsZero() {
		o.Started = time.Now()
	}
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		}
	}
	prefix := fmt.Sprintf("%s:%x:", Tag(name), uint64(o.Started.UnixNano())^o.Seed)
	r := &run{o: o, name: name, prefix: prefix, report: Report{Workload: name}}
	if o.Rate > 0 {
		r.pace.interval = time.Second / time.Duration(o.Rate)
	}
	return r
}

// Name implements Workload.
func (r *run) Name() string { return r.name }

// now returns the nanoseconds since the start of the run.
func (r *run) now() int64 { return int64(time.Since(r.o.Started)) }

// seconds is now in the unit of the run's log.
func (r *run) seconds() float64 { return time.Duration(r.now()).Seconds() }

// key returns the name of the workload's numbered key.
func (r *run) key(number int) string { return r.prefix + strconv.Itoa(number) }

// firstKeys returns the names of keys 0 to n-1.
func (r *run) firstKeys(n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = r.key(i)
	}
	return keys
}

// number parses the integer that key held. A missing key counts as 0, and anything else is a violation.
func (r *run) number(key string, v respclient.Value) int64 {
	if v.IsNull() {
		return 0
	}
	n, err := strconv.ParseInt(v.Text(), 10, 64)
	if err != nil {
		r.addViolations(fmt.Sprintf("%s: %s holds %q, which no client wrote", r.name, key, v.Text()))
	}
	return n
}

// rng returns a new random source for one client.
func (r *run) rng(id int) *rand.Rand { return rand.New(rand.NewPCG(r.o.Seed, uint64(id))) }

const (
	checksQueuedMax = 16               // queued checks before the clients block
	checkTimeout    = 20 * time.Second // for checking one history
)

// drive runs body for each client, and returns when all clients and all queued checks have finished.
func (r *run) drive(ctx context.Context, body func(*client)) {
	r.checks = make(chan func(), checksQueuedMax)
	var checker, clients sync.WaitGroup
	checker.Go(func() {
		for f := range r.checks {
			f()
		}
	})
	for id := range r.o.Clients {
		clients.Go(func() {
			c := newClient(ctx, r, id)
			defer c.close()
			body(c)
		})
	}
	clients.Wait()
	close(r.checks)
	checker.Wait()
}

func (r *run) addViolations(what ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range what {
		if len(r.report.Violations) == violationsMax {
			r.omitted++
			continue
		}
		r.report.Violations = append(r.report.Violations, v)
	}
}

// recordVerdict records the verdict of a linearizability check.
func (r *run) recordVerdict(v check.Verdict) {
	r.addViolations(v.Violations...)
	if v.Undecided {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.report.Undecided++
	}
}

func (r *run) countWrite(o check.Outcome) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Operations++
	switch o {
	case check.Acked:
		r.report.Acked++
		if n := len(r.acks); n == 0 || now.Sub(r.acks[n-1]) >= ackEvery {
			r.acks = append(r.acks, now)
		}
	case check.Refused:
		r.report.Refused++
	default:
		r.report.Unknown++
	}
}

func (r *run) countRead(answered bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Operations++
	if answered {
		r.report.Reads++
	}
}

// result returns the report so far, with more violations appended.
func (r *run) result(more ...string) Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := r.report
	out.Violations = slices.Concat(out.Violations, more)
	if r.omitted > 0 {
		out.Violations = append(out.Violations, fmt.Sprintf("and %d more", r.omitted))
	}
	out.Acks = slices.SortedFunc(slices.Values(r.acks), time.Time.Compare)
	return out
}

// pace is a rate limiter.
type pace struct {
	interval time.Duration // 0 for no limit

	mu   sync.Mutex
	next time.Time
}

// wait blocks until the next operation may start, and returns false if ctx is done first. Missed turns do not
// accumulate, so there is no burst after an outage.
func (p *pace) wait(ctx context.Context) bool {
	if p.interval == 0 {
		return ctx.Err() == nil
	}
	p.mu.Lock()
	now := time.Now()
	if p.next.Before(now) {
		p.next = now
	}
	turn := p.next
	p.next = turn.Add(p.interval)
	p.mu.Unlock()
	return sleep(ctx, turn.Sub(now))
}

// sleep waits for d, and returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	return tick.Sleep(ctx, d)
}
