package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	ackPeriod = 250 * time.Millisecond
	// commandBytesMax is the size of the largest command that a feed accepts in a stream. By default Redis accepts no
	// larger command from a client (client-query-buffer-limit).
	commandBytesMax = 1 << 30
)

// feed receives the full sync and the replication stream of one master, and adds the name of each key that the stream
// changes to a changeSet. A feed outlives its connection: the method resume continues the stream on a new one, also at
// a replica that a failover has promoted. Despite its name, this type is unrelated to Redoubt's command FEED.
type feed struct {
	changes         *changeSet
	skipUnsupported bool

	addr, replID string
	link         *psync.Link
	ctx          context.Context // ends with the connection
	hangUp       context.CancelFunc
	running      sync.WaitGroup
	ended        chan struct{} // closed when the stream has ended; the field err then says why
	err          error
	db           int // the database that the stream has selected

	// received and acked are both offsets in the master's stream.
	//
	// received says how far the stream has been read. The keys that were changed up to there have been noted, but
	// perhaps not copied yet.
	//
	// acked is the offset that the feed regularly acknowledges to the master. It is -1 while the full sync is read, and
	// then becomes the offset at which the stream begins. Each time the relay has finished a round of copying, acked
	// advances to the offset that the master had at the start of that round.
	received, acked atomic.Int64
	bytes           atomic.Int64
	keys            atomic.Uint64
}

// dial connects to a master.
func (f *feed) dial(ctx context.Context, addr string, o clusterclient.Options) (err error) {
	f.ctx, f.hangUp = context.WithCancel(ctx)
	f.addr = addr
	f.link, err = psync.Dial(f.ctx, psync.Options{
		Addr: addr, User: o.User, Password: o.Password, TLS: o.TLS, TLSConfig: o.TLSConfig, ListeningPort: "0", Received: &f.bytes,
	})
	return err
}

func (f *feed) close() {
	f.hangUp()
	f.running.Wait()
}

// load reads the master's full sync, and passes the calls that create its keys to the function take. Then it starts to
// follow the stream in the background, and returns.
func (f *feed) load(o redisimport.Options, take redisimport.Sink) error {
	reply, err := f.link.Psync("", 0)
	if err != nil {
		return err
	}
	f.acked.Store(-1)
	f.running.Go(f.ackLoop)
	src, _, mark, err := f.link.Payload()
	if err != nil {
		return err
	}
	file, err := redisimport.OpenFile(timedReader{src, f.link.Conn}, o, take)
	for more := err == nil; more; {
		more, err = file.Next()
		f.keys.Store(file.Keys)
	}
	if err != nil {
		return err
	}
	definitions, _ := file.Indexes() // They only name aliases here. The relay asks the source for the definitions.
	for _, words := range definitions {
		f.changes.noteAlias(argsOf(words...))
	}
	src = f.link.Reader
	if mark != "" {
		src = file.Rest()
		end := make([]byte, len(mark))
		if _, err := io.ReadFull(src, end); err != nil || string(end) != mark {
			return cmp.Or(err, psync.ErrProtocol)
		}
	}
	f.replID, f.db = reply.ReplID, file.StreamDB
	f.received.Store(reply.Offset)
	f.acked.Store(reply.Offset)
	f.follow(src)
	return nil
}

// resume reconnects to the master at addr, and continues the stream where it had stopped. It returns a resyncError if
// that master cannot continue from there. Only a stream that has ended with a sourceError, such as a lost connection,
// can be resumed. After any other error, resume returns that error again.
func (f *feed) resume(ctx context.Context, addr string, o clusterclient.Options) error {
	f.close()
	if !errors.As(f.err, new(sourceError)) {
		return f.err
	}
	if err := f.dial(ctx, addr, o); err != nil {
		return sourceError{err}
	}
	reply, err := f.link.Psync(f.replID, f.received.Load())
	if err != nil {
		return sourceError{err}
	}
	if reply.Full {
		return resyncError(addr + " cannot continue the replication stream")
	}
	f.replID = reply.ReplID
	f.running.Go(f.ackLoop)
	f.follow(f.link.Reader)
	return nil
}

// follow starts a goroutine that reads the stream from src, and records its commands in f.changes. At the first error
// the goroutine sets f.err and closes f.ended.
func (f *feed) follow(src io.Reader) {
	f.ended, f.err = make(chan struct{}), nil
	stream := redisimport.NewCommandReader(timedReader{src, f.link.Conn}, f.received.Load(), commandBytesMax)
	f.running.Go(func() {
		defer close(f.ended)
		for {
			args, err := stream.Next()
			if err != nil {
				err = sourceError{err}
			} else {
				err = f.changes.record(&f.db, args, f.skipUnsupported)
			}
			if err != nil {
				f.err = fmt.Errorf("replication from %s: %w", f.addr, err)
				return
			}
			f.received.Store(stream.Offset())
			// A Valkey master announces in the stream that slots are moving, and waits until its replicas have
			// acknowledged that command. So acknowledge it at once, rather than after the next round of copying.
			if announcesMigration(args) {
				f.ack(stream.Offset())
			}
		}
	})
}

func (f *feed) up() bool {
	select {
	case <-f.ended:
		return false
	default:
		return true
	}
}

// await waits until the feed has read the stream up to the offset, and has noted the changed keys.
func (f *feed) await(offset int64) error {
	for f.received.Load() < offset {
		select {
		case <-f.ended:
			return f.err
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

// ackLoop regularly sends the master an acknowledgement, or an empty line during the full sync, so that the master does
// not drop this replica as dead. It ignores errors, because the goroutine that reads the connection notices them too.
func (f *feed) ackLoop() {
	for tick.Sleep(f.ctx, ackPeriod) {
		if offset := f.acked.Load(); offset < 0 {
			_ = f.link.Send("\n")
		} else {
			f.ack(offset)
		}
	}
}

func (f *feed) ack(offset int64) {
	_ = f.link.SendCommand("REPLCONF", "ACK", strconv.FormatInt(offset, 10))
}

// timedReader reads from src, which gets its data from conn. It renews conn's deadline before each read, so a read
// fails if the master sends nothing for psync.ReplTimeout.
type timedReader struct {
	src  io.Reader
	conn net.Conn
}

// Read implements io.Reader.
func (r timedReader) Read(p []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(psync.ReplTimeout)); err != nil {
		return 0, err
	}
	return r.src.Read(p)
}
