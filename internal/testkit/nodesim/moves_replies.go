package nodesim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Nodes keep only so many replies for the proxy. Here they get little memory, and a gang of workers pops jobs and reads
// pages of mixed sizes. The replies never arrive, so the proxy must settle all of these batches at once. A job may then
// be lost only beyond the bounds that docs/build/FAILURES.md states.

const (
	smallMemoryBytes = 128 << 20
	gangSize         = 40
	// othersBytes is more than the other clients of the proxy count towards the bounds of replies up to 1 MiB.
	othersBytes = 256 << 10
)

// statedBound says that the replies to writes of up to replyBytes are kept while they count for no more than
// totalBytes.
type statedBound struct{ replyBytes, totalBytes int }

// statedBounds are those of a node with smallMemoryBytes. A reply above the share of its batch, 512 KiB, is in the last
// row. That row leaves room for two padded replies of package sharedconn.
var statedBounds = []statedBound{
	{4 << 10, 2 << 20}, {64 << 10, 5 << 19}, {512 << 10, 7 << 19}, {2 << 20, 6<<20 - 2*link.ReplyBytesMax},
}

// errand is one worker's pipeline.
type errand struct {
	conn *proxiedConn
	// page is the key of a string with pageBytes, and queue that of a list with nothing but job.
	page, queue string
	pageBytes   int
	job         string
	shape       errandShape

	// popped is the reply to the pop. lostAny is set if the nodes have dropped any reply of the pipeline.
	popped  respclient.Value
	lostAny bool
}

type errandShape int

const (
	readThenPop errandShape = iota
	popThenRead
	popInTransaction
	popInScript
	errandShapes
)

// commands returns the pipeline, and the place of the reply that has the job.
func (e *errand) commands() (commands [][]string, jobAt int) {
	read, pop := []string{"GET", e.page}, []string{"LPOP", e.queue}
	switch e.shape {
	case readThenPop:
		return [][]string{read, pop}, 1
	case popThenRead:
		return [][]string{pop, read}, 0
	case popInTransaction:
		return [][]string{{"MULTI"}, read, pop, {"EXEC"}}, 3
	default:
		return [][]string{read, {"EVAL", "return redis.call('LPOP', KEYS[1])", "1", e.queue}}, 1
	}
}

func (e *errand) run() {
	commands, jobAt := e.commands()
	replies := e.conn.exchange(commands, func() {})
	e.popped = replies[jobAt]
	if len(e.popped.Elems) == 2 {
		replies = e.popped.Elems
		e.popped = replies[1]
	}
	e.lostAny = slices.ContainsFunc(replies, func(v respclient.Value) bool { return strings.Contains(v.Str, "reply is lost") })
}

// writeReplyBytes returns the sizes of the replies that count as those of writes.
func (e *errand) writeReplyBytes() []int {
	if e.shape == popInTransaction {
		return []int{len(e.job), e.pageBytes}
	}
	return []int{len(e.job)}
}

// isWithinBound reports whether a job must outlast the replies of the whole gang.
func isWithinBound(job string, gang []*errand) bool {
	bound := statedBounds[slices.IndexFunc(statedBounds, func(b statedBound) bool { return len(job) <= b.replyBytes })]
	counted := othersBytes
	for _, e := range gang {
		for _, bytes := range e.writeReplyBytes() {
			if bytes <= bound.replyBytes {
				counted += 2*bytes + 1<<10
			}
		}
	}
	return counted <= bound.totalBytes
}

// overfillReplies loses the replies once with the proxy's connections, and once with the leader.
func (w *world) overfillReplies(m *machine) {
	if w.proxied == nil {
		return
	}
	defer w.suspendSteps()() // The promise is about one failure.
	for round, lose := range []func(lead *machine){
		func(*machine) { w.proxied.host.breakConnections() },
		func(lead *machine) {
			w.kill(lead)
			time.Sleep(3 * time.Second)
			w.start(lead)
		},
	} {
		if !w.settle() || !w.claimsTolerance(m.shard) || !w.proxied.proxy.Load().Protected() {
			return
		}
		if lead := w.leader(m.shard); lead != nil {
			w.proxied.runGang(round, func() { lose(lead) })
		}
	}
}

func (a *proxied) runGang(round int, fault func()) {
	w := a.w
	history := a.history()
	w.limitMemory(smallMemoryBytes)
	defer w.limitMemory(0)
	gang := a.drawGang(fmt.Sprintf("p:gang:{%d:%d}:", round, w.random.Uint32()))
	defer a.dismissGang(gang)
	if history == "" || !prepareGang(gang) {
		return
	}
	a.host.dropIncoming()
	var working sync.WaitGroup
	for _, e := range gang {
		working.Go(e.run)
	}
	time.Sleep(10 * flightTimeMax)
	fault()
	a.host.breakLossy()
	working.Wait()
	if a.history() == history {
		a.checkGang(gang)
	}
}

// storesOverflowed is in the trace if a gang had more replies than the nodes keep.
const storesOverflowed = "the stores of replies have overflowed"

func (a *proxied) checkGang(gang []*errand) {
	if slices.ContainsFunc(gang, func(e *errand) bool { return e.lostAny }) {
		a.w.notef(storesOverflowed)
	}
	for _, e := range gang {
		switch reply := e.popped; {
		case reply.Str == e.job:
		case !reply.IsError():
			a.w.violatef("a wrong job behind the proxy: %s has given %.40q", e.queue, reply.Str)
		case !isUnknown(reply, nil):
		case isWithinBound(e.job, gang):
			a.w.violatef("a job is lost within the bound: %s, of %d bytes, gets %q", e.queue, len(e.job), reply.Str)
		default:
			a.w.notef("a job of %d bytes is lost beyond the bound", len(e.job))
		}
	}
}

// drawGang mostly draws small jobs and large pages. The pages alone are more than the nodes keep.
func (a *proxied) drawGang(prefix string) (gang []*errand) {
	random := a.w.random
	pageSizes := []int{3000, 30_000, 300_000, 300_000, 300_000, 300_000, 300_000}
	jobSizes := []int{10, 10, 10, 10, 2000, 2000, 10_000, 10_000, 10_000, 100_000}
	for i := range gangSize {
		e := &errand{conn: a.newConn(), queue: fmt.Sprint(prefix, i)}
		e.shape = errandShape(random.IntN(int(errandShapes)))
		e.pageBytes = pageSizes[random.IntN(len(pageSizes))]
		e.page = fmt.Sprint(prefix, "page:", e.pageBytes)
		jobBytes := jobSizes[random.IntN(len(jobSizes))]
		if random.IntN(gangSize) == 0 {
			jobBytes = 900_000
		}
		e.job = fmt.Sprintf("%03d", i) + strings.Repeat("j", jobBytes-3)
		gang = append(gang, e)
	}
	return gang
}

// prepareGang writes the jobs and pages. All workers do so at once, so that the proxy opens a link for each.
func prepareGang(gang []*errand) bool {
	var working sync.WaitGroup
	var failed atomic.Bool
	for _, e := range gang {
		commands := [][]string{{"SETRANGE", e.page, fmt.Sprint(e.pageBytes - 1), "p"}, {"RPUSH", e.queue, e.job}}
		working.Go(func() {
			if slices.ContainsFunc(e.conn.exchange(commands, func() {}), respclient.Value.IsError) {
				failed.Store(true)
			}
		})
	}
	working.Wait()
	return !failed.Load()
}

// dismissGang deletes the pages, which would slow down the rest of the scenario.
func (a *proxied) dismissGang(gang []*errand) {
	deletion := []string{"DEL"}
	for _, e := range gang {
		deletion = append(deletion, e.page, e.queue)
	}
	gang[0].conn.exchange([][]string{deletion}, func() {})
	for _, e := range gang {
		e.conn.close()
	}
}

// limitMemory resizes the containers of all nodes that run. 0 lifts the limit.
func (w *world) limitMemory(bytes int64) {
	w.mu.Lock()
	machines := slices.Clone(w.machines)
	w.mu.Unlock()
	for _, m := range machines {
		if n := w.nodeOf(m); n != nil {
			n.SetMemoryLimit(bytes)
		}
	}
}

// dropIncoming drops what the open connections of a process are sent from now on.
func (h *host) dropIncoming() {
	h.board.mu.Lock()
	defer h.board.mu.Unlock()
	for c := range h.board.conns {
		if c.host == h {
			c.peer.lossy = true
		}
	}
}

// breakLossy resets the connections of a process that have lost incoming data.
func (h *host) breakLossy() {
	h.board.mu.Lock()
	defer h.board.mu.Unlock()
	for c := range h.board.conns {
		if c.host == h && c.peer.lossy {
			c.reset = true
			c.peer.closeLocked()
		}
	}
}
