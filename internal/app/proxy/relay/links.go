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
	// Timeout is how long a command may wait for a node that can run or settle it.
	Timeout time.Duration
	// WholeReplyBytesMax is the size from which a reply is passed on before it is complete. If it is 0, none is.
	WholeReplyBytesMax int
	// DropCertificateLogin makes each Session send RESET on a new connection. A node may log a connection in as the
	// user that the proxy's TLS certificate names, and RESET keeps the application from acting as that user.
	DropCertificateLogin bool
	Log                  *slog.Logger

	Order Order
	// Routes is set once the proxy would find out if the cluster had shards. To find out, the proxy needs a connection
	// of its own to a node. So Routes is set when a node has accepted the proxy's own login, and has said that the
	// cluster has links. From then on, each Session tells its node whether the proxy routes commands by shard (see Mode).
	Routes atomic.Bool
	// SlowPipelines is set once the proxy has seen a pipeline that changes its shard often, or that would do so if the
	// cluster had shards. Such a pipeline is slow: to keep the commands in order, the proxy waits for the replies of
	// one shard before it sends to the next. The proxy reports this flag to the nodes.
	SlowPipelines atomic.Bool

	Counters      Counters
	Cancellations Cancellations

	marks     marks
	protected atomic.Bool

	hangUpLog, dialLog, loginLog, settingLog, silenceLog, pipelineLog, resumeLog logLimit
	// warnedOf has the names of the opaque commands, such as MONITOR, for which a warning has been logged already.
	warnedOf sync.Map
}

// Order says how much of the order of an application's commands is kept when the cluster has shards.
type Order uint8

const (
	// ByConnection runs all commands of a connection in the order in which they were sent.
	ByConnection Order = iota
	// BySlot keeps the order only among the commands for the same slot. A pipeline can then go to several shards at
	// once.
	BySlot
	// Split is like BySlot, and also splits a command such as MGET into one command for each slot of its keys.
	Split
)

// Shard is the state that all Sessions share for one shard. A cluster without shards counts as a single shard.
type Shard struct {
	// CancellationOrdered gets a signal when Cancellations.Next has a new cancellation for this shard. The channel may
	// be nil. Otherwise it must have a buffer of one element, because the sender does not wait.
	CancellationOrdered chan struct{}
	// HasShortWay, unless it is nil, reports whether OrNear stands for a follower now.
	HasShortWay func() bool

	links linkPool
	// greeted is when a node of the shard last answered the opening commands on a new connection of any Session, in
	// nanoseconds of Unix time. A recent time shows that new connections to the shard work (see inCrowd).
	greeted atomic.Int64
	// quick is set once the shard has answered a batch well within the time that GLIDE waits by default.
	quick atomic.Bool
	// interrupted counts the subscribers that are looking for a node of the shard.
	interrupted atomic.Int64
	// removed is set once the shard has left the cluster, so that no batch can run there any more. Cancellations.mu
	// guards this field.
	removed bool
}

// Counters count events since the start.
type Counters struct {
	Batches     atomic.Int64
	Unprotected atomic.Int64 // writes and transactions that were sent without a link
	// Opaque counts the connections whose bytes are copied without being parsed, as after MONITOR.
	Opaque      atomic.Int64
	LinksOpened atomic.Int64
	Settled     atomic.Int64 // answers to SETTLE
	Recovered   atomic.Int64 // replies that were obtained by settling a batch
	Unknown     atomic.Int64 // commands of which the proxy could not find out whether they have run
	HungUp      atomic.Int64 // applications that have hung up while a write had no reply
	Repeated    atomic.Int64 // writes that were not run, because they repeat one whose client has hung up
	Dismissed   atomic.Int64 // connections that a node has closed on purpose
	GivenUp     atomic.Int64 // times that a Session has stopped waiting for a node, a slot's owner or a barrier
	FailedDials atomic.Int64
	Rerouted    atomic.Int64 // times that a shard has answered ELSEWHERE, because it does not serve the slot
	Silent      atomic.Int64 // connections to nodes that were given up because they had fallen silent
	Slow        atomic.Int64 // pipelines that were slow because they changed their shard often
	ShortWay    atomic.Int64 // commands that were sent to the near follower
	// Resumed counts the times that subscriptions went on at a new connection, and NotResumed those that they could not.
	Resumed, NotResumed atomic.Int64
	// Before a read is answered, the voters must confirm that its node still leads. Usually the leader asks them, but
	// for some reads the proxy can save time by asking them itself (reads.go). These counters cover only such reads:
	//
	//   - ReadsConfirmed: the proxy has asked, and the voters have confirmed the leader.
	//   - ReadsRepeated: the proxy has asked but has got no confirmation, so the reads were sent again.
	//   - ReadsUnasked: the proxy could not ask, and has left the check to the node.
	ReadsConfirmed, ReadsRepeated, ReadsUnasked atomic.Int64
}

// Protected reports whether the cluster has been seen to have links, which protect writes from running twice.
func (sh *Shared) Protected() bool { return sh.protected.Load() }

// NoteLinks records that a node has links.
func (sh *Shared) NoteLinks() {
	if !sh.protected.Swap(true) {
		sh.Log.Info("writes are protected: none is repeated when a node fails")
	}
}

func (sh *Shared) warnOpaque(name string) {
	sh.Counters.Opaque.Add(1)
	if _, warned := sh.warnedOf.LoadOrStore(name, true); !warned {
		sh.Log.Warn("connections that send this command are passed through unprotected", "command", name)
	}
}

// logLimit limits one kind of warning to once a minute.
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

// NoteSlowPipeline records that a pipeline is slow because it changes its shard often, or that it would be if there
// were shards. It always sets SlowPipelines. It counts and logs the pipeline only if routed is true.
//
// routed is true if the cluster has shards. It is also true if the setting cluster-enforce-slots makes a cluster
// without shards follow the rules of a cluster with shards.
func (sh *Shared) NoteSlowPipeline(now time.Time, routed bool, c Client) {
	sh.SlowPipelines.Store(true)
	if !routed {
		return
	}
	total := sh.Counters.Slow.Add(1)
	if sh.pipelineLog.allows(now) {
		sh.Log.Warn("a long pipeline waits wherever its shard changes, and fails if its library times out; give its keys "+
			"one hash tag, or send it in parts", "client", cmp.Or(c.Addr, "local"), "total", total)
	}
}

// clientTimeoutMin is shorter than any timeout that a library would use. An application that hangs up sooner has not
// timed out, so no warning is logged. It never meant to wait, or has only closed its sending side, as nc does.
const clientTimeoutMin = 10 * time.Millisecond

func (sh *Shared) noteHangUp(now time.Time, c Client, waited time.Duration) {
	total := sh.Counters.HungUp.Add(1)
	if waited >= clientTimeoutMin && sh.hangUpLog.allows(now) {
		sh.Log.Warn("a client has hung up on an unanswered write, and may get UNKNOWN if it sends that again; "+
			"set the timeout of its library above --timeout", "client", cmp.Or(c.Addr, "local"),
			"waited", waited.Round(time.Millisecond), "timeout", sh.Timeout, "total", total)
	}
}

// heldLink is a link that this proxy has opened. At any time it belongs either to one Session or to the linkPool.
type heldLink struct {
	id    string // is empty in the zero value
	user  string
	batch uint64 // is the number of the newest batch that was sent on the link
	// used is when the link was opened, or last settled. The cluster forgets a link that no log entry has used for a
	// minute, so the proxy stops using a link once this time is linkIdleMax ago. Sending a batch does not update this
	// field. The node may answer a batch without writing to the log, and the cluster's minute would then keep running.
	used time.Time
}

// linkIdleMax is how long the proxy goes on using a link after it was opened or last settled. The time is well below
// the minute after which the cluster forgets an unused link.
const linkIdleMax = 40 * time.Second

// linkPool keeps the links that no Session is using, with a stack for each user. The link that was returned last is
// taken first, so surplus links expire. A proxy thus keeps about as many links as it has batches in flight.
type linkPool struct {
	mu   sync.Mutex
	idle map[string][]heldLink
}

// take removes and returns an idle link of the user. It returns the zero value if the user has no link that is fresh
// enough.
func (p *linkPool) take(user string, now time.Time) heldLink {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[user]
	for last := len(idle) - 1; last >= 0; last-- { // slices.Backward would allocate in a build without inlining.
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

// forget drops all idle links of a user. It is called when a node reports that one link no longer exists, because the
// cluster has then usually dropped all links.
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

// appendNext advances the link to its next batch, and appends the REDOUBT LINK NEXT command that announces this batch
// to b. It allocates nothing if b has room.
func (l *heldLink) appendNext(b []byte, units int) []byte {
	l.batch++
	var digits [20]byte
	header, option := "*6\r\n", ""
	if units > 1 {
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
