package relay

import (
	"cmp"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Shared is what the Sessions of one proxy have in common. Its methods are safe for concurrent use.
type Shared struct {
	Table *command.Table
	// Timeout is how long a command waits for a node that can run or settle it.
	Timeout time.Duration
	// DropCertificateLogin keeps applications from becoming the user that the proxy's certificate names.
	DropCertificateLogin bool
	Log                  *slog.Logger

	Order Order
	// Routes is set once the proxy can learn of shards, which takes a login.
	Routes atomic.Bool
	// SlowPipelines is set once it has seen a pipeline that shards slow down, or would.
	SlowPipelines atomic.Bool

	Counters      Counters
	Cancellations Cancellations

	protection atomic.Int32
	// askAgain is when a cluster without links is next asked for one. deniedSince is when it first refused one since
	// any node has shown links, or zero. Both are nanoseconds of Unix time.
	askAgain, deniedSince                                             atomic.Int64
	hangUpLog, dialLog, loginLog, settingLog, silenceLog, pipelineLog logLimit
	// warnedOf has the names of the opaque commands that have been logged.
	warnedOf sync.Map
}

// Order says which commands of a connection take effect in their order while there are shards.
type Order uint8

const (
	// ByConnection keeps the order of all.
	ByConnection Order = iota
	// BySlot keeps that of each slot, and sends a pipeline to its shards side by side.
	BySlot
	// Split also splits commands such as MGET by their slots.
	Split
)

// Shard is what the Sessions have in common at one shard, or at a cluster without shards.
type Shard struct {
	// CancellationOrdered, unless it is nil, is signalled when Cancellations.Next has something. It must have room for
	// one signal.
	CancellationOrdered chan struct{}

	links linkPool
	// greeted is when a node has last taken a new connection, in nanoseconds of Unix time.
	greeted atomic.Int64
	// removed is set once no batch can run there any more. Cancellations.mu guards it.
	removed bool
}

// Counters count events since the start.
type Counters struct {
	Batches     atomic.Int64
	Unprotected atomic.Int64 // writes and transactions that were sent without a number
	Opaque      atomic.Int64 // connections that were passed through
	LinksOpened atomic.Int64
	Settled     atomic.Int64 // batches
	Recovered   atomic.Int64 // replies that settling has brought
	Unknown     atomic.Int64 // commands whose fate was not found out
	HungUp      atomic.Int64 // applications that have hung up on an unanswered write
	Dismissed   atomic.Int64 // connections that a node has closed on purpose
	GivenUp     atomic.Int64 // times that a Session has found no node, or has waited too long for a cancellation
	FailedDials atomic.Int64
	Rerouted    atomic.Int64 // times that a shard has sent a command elsewhere
	Silent      atomic.Int64 // connections to nodes that the network has dropped
	Slow        atomic.Int64 // pipelines that have waited at many changes of their shard
	// These count the reads that the proxy may confirm: by the voters' verdict, or as unasked.
	ReadsConfirmed, ReadsRepeated, ReadsUnasked atomic.Int64
}

// These are the values of Shared.protection.
const (
	protectionUnknown = iota
	protectionOff
	protectionOn
)

const (
	// askAgainAfter is the pause between two requests for a link while the cluster has none.
	askAgainAfter = time.Second
	// replacedAfter is how long no node must show links before a cluster that had them counts as another one.
	replacedAfter = 30 * time.Second
)

// Protected reports whether the cluster was last seen to have links.
func (sh *Shared) Protected() bool { return sh.protection.Load() == protectionOn }

// NoteLinks records what a node says about links. Its "no" does not count once there were links, because a node that
// has just started says so too.
func (sh *Shared) NoteLinks(exist bool) {
	if exist {
		sh.protect()
	} else if sh.protection.CompareAndSwap(protectionUnknown, protectionOff) {
		sh.warnUnprotected()
	}
}

func (sh *Shared) protect() {
	sh.deniedSince.Store(0)
	if sh.protection.Swap(protectionOn) != protectionOn {
		sh.Log.Info("writes are protected: none is repeated when a node fails")
	}
}

// unprotect records that a node has no links yet. It reports whether that is to be believed. A cluster never loses its
// level, so after there were links the node is probably replaying its log. But the cluster may have been replaced.
func (sh *Shared) unprotect(now time.Time) bool {
	sh.deniedSince.CompareAndSwap(0, now.UnixNano())
	since := sh.deniedSince.Load() // It is zero if another node has just shown links.
	if sh.Protected() && (since == 0 || now.Sub(time.Unix(0, since)) < replacedAfter) {
		return false
	}
	sh.askAgain.Store(now.Add(askAgainAfter).UnixNano())
	if sh.protection.Swap(protectionOff) != protectionOff {
		sh.warnUnprotected()
	}
	return true
}

func (sh *Shared) warnUnprotected() {
	sh.Log.Warn("writes are passed through unprotected until every node of the cluster is upgraded")
}

// passesThrough reports whether the cluster has said lately that it has no links.
func (sh *Shared) passesThrough(now time.Time) bool {
	return !sh.Protected() && now.UnixNano() < sh.askAgain.Load()
}

func (sh *Shared) warnOpaque(name string) {
	sh.Counters.Opaque.Add(1)
	if _, warned := sh.warnedOf.LoadOrStore(name, true); !warned {
		sh.Log.Warn("connections that send this command are passed through unprotected", "command", name)
	}
}

// logLimit lets one warning of a kind pass in each minute.
type logLimit struct{ last atomic.Int64 }

func (l *logLimit) allows(now time.Time) bool {
	last := l.last.Load()
	return now.Sub(time.Unix(0, last)) >= time.Minute && l.last.CompareAndSwap(last, now.UnixNano())
}

// NoteFailedDial counts and logs a connection to a node that could not be opened.
func (sh *Shared) NoteFailedDial(now time.Time, err error) {
	total := sh.Counters.FailedDials.Add(1)
	if sh.dialLog.allows(now) {
		sh.Log.Warn("a new connection to a node has failed", "err", err, "total", total)
	}
}

// NoteSilence counts and logs a connection to a node that was given up for its silence.
func (sh *Shared) NoteSilence(now time.Time, addr string) {
	total := sh.Counters.Silent.Add(1)
	if sh.silenceLog.allows(now) {
		sh.Log.Warn("a connection to a node has fallen silent, and counts as lost; a firewall may have dropped it",
			"addr", addr, "total", total)
	}
}

// NoteSlowPipeline records a pipeline that changes its shard often. It is counted and logged only under the rules of
// shards.
func (sh *Shared) NoteSlowPipeline(now time.Time, routed bool, c Client) {
	sh.SlowPipelines.Store(true)
	if !routed {
		return
	}
	total := sh.Counters.Slow.Add(1)
	if sh.pipelineLog.allows(now) {
		sh.Log.Warn("a long pipeline waits wherever its shard changes, and runs twice if its library times out and sends "+
			"it again; use --pipeline-order slot", "client", cmp.Or(c.Addr, "local"), "total", total)
	}
}

// clientTimeoutMin is below any timeout that a library would have. A client that hangs up sooner never meant to wait,
// or has only closed its sending side, as nc does.
const clientTimeoutMin = 10 * time.Millisecond

func (sh *Shared) noteHangUp(now time.Time, c Client, waited time.Duration) {
	total := sh.Counters.HungUp.Add(1)
	if waited >= clientTimeoutMin && sh.hangUpLog.allows(now) {
		sh.Log.Warn("a client has hung up on an unanswered write, which can run twice if it is sent again; "+
			"set the timeout of its library above --timeout", "client", cmp.Or(c.Addr, "local"),
			"waited", waited.Round(time.Millisecond), "timeout", sh.Timeout, "total", total)
	}
}

// heldLink is a link of the cluster. It belongs to one Session at a time, or to the pool.
type heldLink struct {
	id    string // is empty in the zero value
	user  string
	batch uint64 // the newest
	// used is when the link was opened or settled. A batch does not count, because it may have stayed outside the log.
	used time.Time
}

// linkIdleMax is well below the minute after which the cluster forgets a link.
const linkIdleMax = 40 * time.Second

// linkPool has the idle links of each user, the most recently used last. So a proxy keeps about as many links as it has
// batches in flight.
type linkPool struct {
	mu   sync.Mutex
	idle map[string][]heldLink
}

// take returns a link, or the zero value.
func (p *linkPool) take(user string, now time.Time) heldLink {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[user]
	for last := len(idle) - 1; last >= 0; last-- {
		if now.Sub(idle[last].used) < linkIdleMax {
			p.idle[user] = idle[:last]
			return idle[last]
		}
	}
	delete(p.idle, user)
	return heldLink{}
}

func (p *linkPool) put(l heldLink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil {
		p.idle = make(map[string][]heldLink)
	}
	p.idle[l.user] = append(p.idle[l.user], l)
}

// forget drops a user's links. When one is gone, the cluster has usually dropped them all.
func (p *linkPool) forget(user string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.idle, user)
}

var (
	openCommand  = respclient.AppendCommand(nil, "REDOUBT", "LINK", "OPEN")
	helloCommand = respclient.AppendCommand(nil, "REDOUBT", "LINK", "HELLO")
)

func greetingCommand(c Client) []byte {
	return respclient.AppendCommand(nil, "REDOUBT", "LINK", "CLIENT", cmp.Or(c.Addr, "local"))
}

func (l *heldLink) settleCommand() []byte {
	return respclient.AppendCommand(nil, "REDOUBT", "LINK", "SETTLE", l.id, strconv.FormatUint(l.batch, 10))
}

// appendNext begins the link's next batch, and appends the command that says so. It allocates nothing.
func (l *heldLink) appendNext(b []byte, units int, mixed bool) []byte {
	l.batch++
	var digits [20]byte
	header, option := "*6\r\n", ""
	if mixed {
		header, option = "*7\r\n", "$5\r\nMIXED\r\n"
	}
	b = append(b, header...)
	b = append(b, "$7\r\nREDOUBT\r\n$4\r\nLINK\r\n$4\r\nNEXT\r\n"...)
	b = appendBulk(b, l.id)
	b = appendBulk(b, strconv.AppendUint(digits[:0], l.batch, 10))
	b = appendBulk(b, strconv.AppendInt(digits[:0], int64(units), 10))
	return append(b, option...)
}

func appendBulk[T string | []byte](b []byte, arg T) []byte {
	b = strconv.AppendInt(append(b, '$'), int64(len(arg)), 10)
	b = append(append(b, "\r\n"...), arg...)
	return append(b, "\r\n"...)
}
