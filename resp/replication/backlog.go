package replication

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"slices"
	"sort"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Backlog holds the replication stream for external replicas (ADR 24). They all read the same bytes. It keeps what some
// replica has not been sent yet, within client-output-buffer-limit, and at least repl-backlog-size for partial resyncs.
//
// Each node has its own stream, with its own id and offsets. The stream starts with the first replica and ends after
// repl-backlog-ttl without one. While there is no stream, the state machine propagates nothing.
//
// feed runs under the state machine's lock, so mu must not be held while calling the source.
type Backlog struct {
	source Source
	cfg    *config.Config
	stats  *stats.Counters
	log    *slog.Logger
	// listen is the source's method that starts and stops this stream.
	listen func(listen func(index uint64, stream []byte))
	// exact holds the stream for replicas with Options.Exact. It is nil in that Backlog.
	exact *Backlog
	// starting serializes start and stop.
	starting sync.Mutex

	mu       sync.Mutex
	id       string // empty while there is no stream
	blocks   []block
	end      int64 // offset of the stream's end
	replicas []*replica
	last     time.Time // when the last replica left
	pinged   time.Time
	// syncing counts the replicas whose snapshot is being taken. Meanwhile marks records where each entry ends.
	syncing int
	marks   []entryEnd
	// written is the offset after the last write, and asked that of the last request for acknowledgements.
	written, asked int64
	acks           chan struct{} // closed at the next acknowledgement; nil if nobody waits for one
}

// block is the part of the stream that starts at offset from.
type block struct {
	from int64
	data []byte
}

type entryEnd struct {
	index uint64
	end   int64
}

const blockBytes = 64 << 10

// errReplaced means that the node installed a Raft snapshot while a full sync was starting.
var errReplaced = errors.New("the data were replaced meanwhile")

// NewBacklog returns a Backlog that costs nothing until the first replica comes.
func NewBacklog(source Source, cfg *config.Config, counters *stats.Counters, log *slog.Logger) *Backlog {
	backlogOf := func(listen func(func(index uint64, stream []byte))) *Backlog {
		return &Backlog{source: source, cfg: cfg, stats: counters, log: log, listen: listen}
	}
	b := backlogOf(source.OnPropagate)
	b.exact = backlogOf(source.OnPropagateExact)
	return b
}

// NewID returns 40 random hexadecimal digits, the form of Redis's run ids, replication ids and end-of-file marks.
func NewID() string {
	var id [20]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// start starts the stream unless it is running.
func (b *Backlog) start() {
	b.starting.Lock()
	defer b.starting.Unlock()
	b.mu.Lock()
	started := b.id != ""
	if !started {
		b.id, b.last = NewID(), time.Now()
	}
	b.mu.Unlock()
	if started {
		return
	}
	b.source.SetReplicaModules(b.cfg.Live(ModulesSetting).Bool)
	b.source.SetReplicaLosses(b.cfg.Live(loseFieldTTLsSetting).Bool, b.cfg.Live(loseStreamStateSetting).Bool)
	b.listen(b.feed)
}

// stop ends the stream if it has no reader.
func (b *Backlog) stop() {
	b.starting.Lock()
	defer b.starting.Unlock()
	b.mu.Lock()
	idle := b.id != "" && len(b.replicas) == 0 && b.syncing == 0
	if idle {
		b.id, b.blocks = "", nil
	}
	b.mu.Unlock()
	if idle {
		b.listen(nil)
	}
}

// feed receives the commands that the state machine propagates for an entry.
func (b *Backlog) feed(index uint64, stream []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.id == "":
	case stream == nil: // The stream has a gap, so every replica needs a full sync.
		b.id, b.blocks = NewID(), nil
		for _, r := range b.replicas {
			r.disconnect("the data of this node were replaced, or have changed in a way that the stream cannot carry")
		}
	default:
		b.append(stream)
		b.written = b.end
		if b.syncing > 0 {
			b.marks = append(b.marks, entryEnd{index, b.end})
		}
	}
}

// append adds to the stream. The caller holds mu.
func (b *Backlog) append(data []byte) {
	n := len(b.blocks)
	if n == 0 || cap(b.blocks[n-1].data)-len(b.blocks[n-1].data) < len(data) {
		b.blocks = append(b.blocks, block{b.end, make([]byte, 0, max(blockBytes, len(data)))})
		n++
	}
	last := &b.blocks[n-1]
	last.data = append(last.data, data...)
	b.end += int64(len(data))
	limit, now := b.cfg.OutputLimit(config.ReplicaClient), time.Now()
	for _, r := range b.replicas {
		r.notify(b.end, limit, now)
	}
	b.trim()
}

// trim drops the blocks that are no longer needed. The caller holds mu.
func (b *Backlog) trim() {
	if b.syncing > 0 {
		return
	}
	needed := b.end - b.cfg.Bytes("repl-backlog-size")
	for _, r := range b.replicas {
		if !r.c.Closed() {
			needed = min(needed, r.sent)
		}
	}
	drop := 0
	for drop < len(b.blocks)-1 && b.blocks[drop+1].from <= needed {
		drop++
	}
	b.blocks = slices.Delete(b.blocks, 0, drop)
}

// stalledBytesMin is how far a replica must be behind to be given up when the node's memory is scarce.
const stalledBytesMin = 4 << 20

// giveUpIfStalled disconnects a replica for which much of the stream is kept, and frees that.
func (b *Backlog) giveUpIfStalled(r *replica) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.Contains(b.replicas, r) && b.end-r.sent >= stalledBytesMin {
		r.disconnect("this node has no memory left for what the replica has not read")
		b.trim()
	}
}

// first returns the oldest offset that is kept. The caller holds mu.
func (b *Backlog) first() int64 {
	if len(b.blocks) == 0 {
		return b.end
	}
	return b.blocks[0].from
}

// next returns the next bytes for a replica, or nil if it is up to date.
func (b *Backlog) next(r *replica) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.sent >= b.end || r.sent < b.first() {
		return nil
	}
	i := sort.Search(len(b.blocks), func(i int) bool { return b.blocks[i].from > r.sent }) - 1
	part := b.blocks[i].data[r.sent-b.blocks[i].from:]
	r.sent += int64(len(part))
	return part
}

// beginFullSync takes a snapshot and positions the replica at the matching offset of the stream.
func (b *Backlog) beginFullSync(r *replica) (e Export, id string, err error) {
	b.start()
	b.mu.Lock()
	b.syncing++
	id, r.sent = b.id, b.end
	b.mu.Unlock()
	e, err = b.source.Export()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.marks {
		if err == nil && m.index <= e.Index() {
			r.sent = max(r.sent, m.end)
		}
	}
	if b.syncing--; b.syncing == 0 {
		b.marks = nil
	}
	if err == nil && b.id != id {
		err = errReplaced
	}
	if err == nil {
		b.replicas = append(b.replicas, r)
	}
	return e, id, err
}

// resume attempts a partial resync. It succeeds if the backlog still has what the replica has missed.
func (b *Backlog) resume(r *replica, id string, has int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.id == "" || id != b.id || has < b.first() || has > b.end {
		return false
	}
	r.sent = has
	b.replicas = append(b.replicas, r)
	return true
}

func (b *Backlog) remove(r *replica) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.replicas = slices.DeleteFunc(b.replicas, func(o *replica) bool { return o == r })
	b.last = time.Now()
}

const encodedPing = "*1\r\n$4\r\nPING\r\n"

// Cron handles timeouts, pings and repl-backlog-ttl. It must be called once a second.
func (b *Backlog) Cron() {
	if b.exact != nil {
		b.exact.Cron()
	}
	now := time.Now()
	b.mu.Lock()
	silence := b.cfg.Duration("repl-timeout")
	for _, r := range b.replicas {
		if r.silent(now) > silence {
			r.disconnect("repl-timeout expired")
		}
	}
	if len(b.replicas) > 0 && now.Sub(b.pinged) >= b.cfg.Duration("repl-ping-replica-period") {
		b.pinged = now
		b.append([]byte(encodedPing))
	}
	ttl := b.cfg.Duration("repl-backlog-ttl")
	over := b.id != "" && len(b.replicas) == 0 && ttl > 0 && now.Sub(b.last) > ttl
	b.mu.Unlock()
	if over {
		b.stop()
	}
}

// Info reports external replicas for INFO replication while there is a stream. They have fields of their own, so that
// tools do not take them for members that could lead or that WAIT counts.
func (b *Backlog) Info(field func(name string, value any)) {
	id, first, end := b.shown().span()
	if id == "" {
		return
	}
	var lines []string
	for _, one := range b.both() {
		lines = append(lines, one.describeReplicas()...)
	}
	field("redis_replicas", len(lines))
	field("redis_repl_id", id)
	field("redis_repl_offset", end)
	field("redis_repl_backlog_first_byte_offset", first+1)
	for i, line := range lines {
		field("redis_replica"+strconv.Itoa(i), line)
	}
}

func (b *Backlog) describeReplicas() (lines []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.replicas {
		lines = append(lines, r.describe())
	}
	return lines
}

// span returns the stream's id and the offsets between which it is kept.
func (b *Backlog) span() (id string, first, end int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.id, b.first(), b.end
}

// both returns this Backlog and the exact one, if there is one.
func (b *Backlog) both() []*Backlog {
	if b.exact == nil {
		return []*Backlog{b}
	}
	return []*Backlog{b, b.exact}
}

// shown returns the Backlog whose id and offset stand for the node. That is the exact one if it has replicas or is the
// only one that runs.
func (b *Backlog) shown() *Backlog {
	if b.exact == nil {
		return b
	}
	if id, _, _ := b.span(); id == "" || len(b.exact.listReplicas()) > 0 {
		return b.exact
	}
	return b
}
