package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
)

// Source provides the data for external replicas.
type Source interface {
	// Export takes a snapshot of the data that this node has applied.
	Export() (Export, error)
	// OnPropagate passes later changes to listen as Redis commands; see fsm.Machine.OnPropagate.
	OnPropagate(listen func(index uint64, stream []byte))
	// OnPropagateExact is OnPropagate for replicas that are nodes of Redoubt; see fsm.Machine.OnPropagateExact.
	OnPropagateExact(listen func(index uint64, stream []byte))
	// SetReplicaModules can keep the values of modules out of the stream; see fsm.Machine.SetReplicaModules.
	SetReplicaModules(takes func() bool)
	// SetReplicaLosses can end the stream where it would lose something; see fsm.Machine.SetReplicaLosses.
	SetReplicaLosses(fieldTTLs, streamState func() bool)
	// HasFieldTTLs and HasStreamsWithOwnState look for what neither the file nor the stream can bring to Redis.
	HasFieldTTLs() bool
	HasStreamsWithOwnState() bool
}

// Export is a snapshot of the data at a log index. WriteTo writes it as an RDB file, the same one every time.
type Export interface {
	Index() uint64
	// HasModuleValues reports that Redis 7.0 could not load the file.
	HasModuleValues() bool
	io.WriterTo
}

// ModulesSetting says whether the replicas have the types of modules. Their handshake does not tell, and one that lacks
// them would skip their commands and go on.
const ModulesSetting = "repl-module-types"

var errModules = errors.New("the data include JSON documents, search indexes or other values of modules, " +
	"which Redis 7 cannot hold by itself; if this replica can, set " + ModulesSetting + " to yes on its master")

// These settings give up what the format of Redis 7.0 has no place for, as the flags of "redoubt export" do.
const (
	loseFieldTTLsSetting   = "repl-lose-field-ttls"
	loseStreamStateSetting = "repl-lose-stream-state"
)

var (
	errFieldTTLs = errors.New("the data include hash fields with TTLs, which would never expire once this replica is " +
		"a master; to accept that, set " + loseFieldTTLsSetting + " to yes on its master")
	errStreamState = errors.New("the data include streams with IDMP IDs, settings of XCFGSET or releases of XNACK, which " +
		"this replica would lack; to accept that, set " + loseStreamStateSetting + " to yes on its master")
)

// Conn is the connection of a client that has become a replica. Its Write gives up after repl-timeout.
type Conn interface {
	net.Conn
	// Commands returns the function that reads the replica's next command. It calls alive whenever bytes arrive.
	Commands(alive func()) (next func() ([][]byte, error))
	// Kill starts to close the connection without blocking. It returns false if that was done before.
	Kill() bool
	Closed() bool
	// DumpFunctions returns the reply of FUNCTION DUMP.
	DumpFunctions() string
}

// Options holds what a replica has set with REPLCONF.
type Options struct {
	Host         string
	Port         int64
	EOF          bool // accepts an RDB file that ends with a mark instead of having a length
	PSync2       bool // accepts an id in +CONTINUE
	RDBOnly      bool // wants no stream after the RDB file
	RDBNoData    bool // wants no keys, and functions only if RDBFunctions is set
	RDBFunctions bool
	Exact        bool // is a node of Redoubt, and wants the stream that loses nothing
}

// replica is a Redis server or tool that follows this node's stream.
type replica struct {
	backlog *Backlog
	c       Conn
	Options
	legacy bool          // it sent SYNC, and may never acknowledge anything
	wake   chan struct{} // capacity 1; signals new data or an acknowledgement
	// The rest is under backlog.mu.
	sent        int64     // offset in the stream
	overSince   time.Time // when the soft limit was exceeded, or zero
	acked       int64
	hasAcked    bool
	lastContact time.Time // zero until it is online
	online      bool
}

func (r *replica) wakeUp() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// notify wakes a replica for new data, or disconnects it if it is too far behind. The caller holds backlog.mu.
func (r *replica) notify(end int64, limit config.OutputLimit, now time.Time) {
	if r.c.Closed() {
		return
	}
	if output.OverLimit(limit, end-r.sent, &r.overSince, now) {
		r.backlog.stats.OutputLimit.Add(1)
		r.disconnect("client-output-buffer-limit replica exceeded")
		return
	}
	r.wakeUp()
}

// silent returns the time since an online replica last sent anything. The caller holds backlog.mu.
func (r *replica) silent(now time.Time) time.Duration {
	if !r.online || r.legacy {
		return 0
	}
	return now.Sub(r.lastContact)
}

// disconnect closes a replica's connection. It must not block, because it may run under the state machine's lock.
func (r *replica) disconnect(why string) {
	if !r.c.Kill() {
		return
	}
	// Logging may block, and nothing needs to wait for this line.
	go r.backlog.log.Warn("disconnecting an external replica", "replica", r.addr(), "reason", why)
}

// addr returns the replica's announced address, or else its remote address.
func (r *replica) addr() string {
	from := r.c.RemoteAddr().String()
	if r.Port == 0 {
		return from
	}
	host := r.Host
	if host == "" {
		host, _, _ = net.SplitHostPort(from)
	}
	return net.JoinHostPort(host, strconv.FormatInt(r.Port, 10))
}

// describe prints a replica as Redis does. The caller holds backlog.mu.
func (r *replica) describe() string {
	host, port, _ := net.SplitHostPort(r.addr())
	state, lag := "send_bulk", int64(0)
	if r.online {
		state = "online"
	}
	if !r.lastContact.IsZero() {
		lag = int64(time.Since(r.lastContact) / time.Second)
	}
	return fmt.Sprintf("ip=%s,port=%s,state=%s,offset=%d,lag=%d", host, port, state, r.acked, lag)
}

// Serve serves a replica until it disconnects or ctx ends. id and has are the stream and offset that PSYNC asks to
// resume; id is empty for a full sync. legacy is set for SYNC.
func (b *Backlog) Serve(ctx context.Context, c Conn, o Options, id string, has int64, legacy bool) {
	if o.Exact && b.exact != nil { // The exact Backlog itself has none.
		b.exact.Serve(ctx, c, o, id, has, legacy)
		return
	}
	r := &replica{backlog: b, c: c, Options: o, legacy: legacy, wake: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer b.remove(r)
	defer heaproom.NewHold(func() { b.giveUpIfStalled(r) }).End()
	var err error
	if id != "" && b.resume(r, id, has) {
		b.stats.SyncPartial.Add(1)
		err = r.write([]byte("+CONTINUE" + r.continued(id) + "\r\n"))
		r.setOnline()
	} else {
		if id != "" {
			b.stats.SyncRefused.Add(1)
		}
		b.stats.SyncFull.Add(1)
		err = r.fullSync(ctx)
	}
	if err != nil || r.RDBOnly {
		if err != nil && ctx.Err() == nil {
			b.log.Info("sync of an external replica failed", "replica", r.addr(), "err", err)
		}
		return
	}
	heard := make(chan struct{})
	go func() {
		defer close(heard)
		defer cancel()
		r.readAcks()
	}()
	r.send(ctx)
	_ = c.SetReadDeadline(time.Unix(1, 0)) // ends readAcks
	<-heard
}

func (r *replica) continued(id string) string {
	if r.PSync2 {
		return " " + id
	}
	return ""
}

// Write sends bytes, which the replica must read within repl-timeout.
func (r *replica) Write(b []byte) (int, error) {
	n, err := r.c.Write(b)
	r.backlog.stats.BytesOut.Add(int64(n))
	r.backlog.stats.ReplOut.Add(int64(n))
	r.backlog.stats.Writes.Add(1)
	return n, err
}

func (r *replica) write(b []byte) error {
	_, err := r.Write(b)
	return err
}

// withoutData returns an RDB file without keys or checksum. A FUNCTION DUMP payload is in RDB format, with a trailer of
// ten bytes.
func (r *replica) withoutData() string {
	functions := ""
	if r.RDBFunctions {
		functions = r.c.DumpFunctions()
		functions = functions[:max(len(functions)-10, 0)]
	}
	return "REDIS0010" + functions + "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
}

// fullSync sends a snapshot. Unless the replica accepts an EOF mark, it is encoded twice, first to learn its length.
func (r *replica) fullSync(ctx context.Context) error {
	e, id, err := r.backlog.beginFullSync(r)
	if err != nil {
		return r.refuse(err)
	}
	if err := r.checkLosses(e); err != nil {
		return r.refuse(err)
	}
	r.backlog.log.Info("starting full sync of an external replica", "replica", r.addr(), "index", e.Index())
	if !r.legacy {
		if err := r.write(fmt.Appendf(nil, "+FULLRESYNC %s %d\r\n", id, r.start())); err != nil {
			return err
		}
	}
	var file io.WriterTo = e
	size := int64(0)
	if r.RDBNoData {
		text := r.withoutData()
		file, size = strings.NewReader(text), int64(len(text))
	}
	if r.EOF && !r.RDBNoData {
		mark := NewID()
		if err := r.write([]byte("$EOF:" + mark + "\r\n")); err != nil {
			return err
		}
		if _, err := file.WriteTo(r); err != nil {
			return err
		}
		return r.write([]byte(mark))
	}
	if !r.RDBNoData {
		if size, err = file.WriteTo(&keepAliveWriter{r: r, ctx: ctx, last: time.Now()}); err != nil {
			return err
		}
	}
	if err := r.write(fmt.Appendf(nil, "$%d\r\n", size)); err != nil {
		return err
	}
	if _, err = file.WriteTo(r); err == nil {
		r.setOnline()
	}
	return err
}

// checkLosses fails if the replica would silently lack a part of the data, and no setting allows that. A reader that
// wants only the file is no replica, and "redoubt export" makes these checks itself.
func (r *replica) checkLosses(e Export) error {
	switch source, cfg := r.backlog.source, r.backlog.cfg; {
	case r.RDBOnly || r.Exact:
	case !cfg.Bool(ModulesSetting) && e.HasModuleValues():
		return errModules
	case !cfg.Bool(loseFieldTTLsSetting) && source.HasFieldTTLs():
		return errFieldTTLs
	case !cfg.Bool(loseStreamStateSetting) && source.HasStreamsWithOwnState():
		return errStreamState
	}
	return nil
}

// refuse replies with NOMASTERLINK, which makes a Redis replica retry.
func (r *replica) refuse(err error) error {
	_ = r.write([]byte("-NOMASTERLINK Can't SYNC now: " + err.Error() + "\r\n"))
	return err
}

// start returns the replica's initial offset.
func (r *replica) start() int64 {
	r.backlog.mu.Lock()
	defer r.backlog.mu.Unlock()
	return r.sent
}

// setOnline lets the stream flow. After an EOF mark that has to wait for the first acknowledgement, because the replica
// looks for the mark at the end of what it has read.
func (r *replica) setOnline() {
	r.backlog.mu.Lock()
	defer r.backlog.mu.Unlock()
	if !r.online {
		r.online, r.lastContact = true, time.Now()
	}
	r.wakeUp()
}

// keepAliveWriter discards its input, and sends the replica a newline every second so that it does not time out.
type keepAliveWriter struct {
	r    *replica
	ctx  context.Context
	last time.Time
}

// Write implements io.Writer.
func (s *keepAliveWriter) Write(b []byte) (int, error) {
	if now := time.Now(); now.Sub(s.last) >= time.Second {
		s.last = now
		if err := s.r.write([]byte("\n")); err != nil {
			return 0, err
		}
	}
	return len(b), s.ctx.Err()
}

// send streams the backlog to the replica until a write fails or ctx ends.
func (r *replica) send(ctx context.Context) {
	for {
		r.backlog.mu.Lock()
		online := r.online
		r.backlog.mu.Unlock()
		for part := []byte(nil); online; {
			if part = r.backlog.next(r); part == nil {
				break
			}
			if r.write(part) != nil {
				return
			}
		}
		select {
		case <-r.wake:
		case <-ctx.Done():
			return
		}
	}
}

// readAcks reads REPLCONF ACK offset, to which Redis 7.2 may add FACK offset. It ignores other commands.
func (r *replica) readAcks() {
	next := r.c.Commands(r.noteAlive)
	for {
		args, err := next()
		if err != nil {
			return
		}
		if len(args) >= 3 && command.IsWord(args[0], "replconf") && command.IsWord(args[1], "ack") {
			if n, ok := command.ParseInt(args[2]); ok {
				r.acknowledge(n)
			}
		}
	}
}

func (r *replica) acknowledge(n int64) {
	r.setOnline()
	r.backlog.mu.Lock()
	defer r.backlog.mu.Unlock()
	r.acked, r.hasAcked = max(r.acked, n), true
	r.backlog.wakeWaiters()
}

// noteAlive records a sign of life. Any byte is one: while a replica loads the data it sends empty lines.
func (r *replica) noteAlive() {
	r.backlog.mu.Lock()
	defer r.backlog.mu.Unlock()
	if r.online {
		r.lastContact = time.Now()
	}
}
