package transport

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
)

// batchBytesMax is how many bytes of responses the reader collects before it flushes them.
const batchBytesMax = 64 << 10

// Handler handles one call and may retain req. An error reaches the caller as a RemoteError, truncated to 4 KiB.
type Handler func(peer Identity, req []byte) ([]byte, error)

// FastHandler handles one call by appending the response to dst. It must not retain req or dst.
type FastHandler func(peer Identity, req, dst []byte) ([]byte, error)

type handler struct {
	slow Handler
	fast FastHandler
}

// Handle registers the handler of a method and panics if there already is one. Each call runs on its own goroutine.
// Beyond CallsMax on a connection or HandlersMax in total, the caller gets ErrBusy.
func (t *Transport) Handle(method byte, h func(peer Identity, req []byte) ([]byte, error)) {
	t.setHandler(method, &handler{slow: h})
}

// HandleFast registers a handler that runs on the connection's reader goroutine, and panics if the method already has
// one. It must be quick and must not block, since it delays all other calls from that peer.
func (t *Transport) HandleFast(method byte, h func(peer Identity, req, dst []byte) ([]byte, error)) {
	t.setHandler(method, &handler{fast: h})
}

func (t *Transport) setHandler(method byte, h *handler) {
	if !t.handlers[method].CompareAndSwap(nil, h) {
		panic(fmt.Sprintf("transport: method %d has a handler already", method))
	}
}

// serverConn serves the calls of one inbound connection.
type serverConn struct {
	t       *Transport
	s       *stream
	out     *writeQueue
	batch   []byte // unflushed response frames; used only by the reader
	scratch []byte // dst of fast handlers; used only by the reader
	running atomic.Int64
	pinged  atomic.Bool // a ping has arrived since the last check
}

// serveCalls reads requests until the connection ends.
func (t *Transport) serveCalls(s *stream) {
	sc := &serverConn{t: t, s: s, out: newWriteQueue(writeQueueBytesMax(s.quota().frameBytesMax))}
	sc.out.attach(s)
	t.wg.Go(sc.out.run)
	s.watch(sc.check)
	err := sc.read()
	_ = s.Close()
	sc.out.close(ErrClosed)
	if t.ctx.Err() == nil && !errors.Is(err, io.EOF) {
		t.cfg.Logger.Info("a node's call connection ended", "peer", s.peer.NodeID, "err", err)
	}
}

func (sc *serverConn) read() error {
	frames := newFrameReader(sc.s, sc.s.quota().frameBytesMax)
	for {
		if len(sc.batch) > 0 && (len(sc.batch) >= batchBytesMax || !frames.ready()) {
			if err := sc.flush(); err != nil {
				return err
			}
		}
		f, err := frames.next()
		if err != nil {
			return err
		}
		if f.kind != frameRequest {
			return fmt.Errorf("%w: a frame of kind %d from a caller", ErrProtocol, f.kind)
		}
		sc.dispatch(f)
	}
}

// flush writes on the reader's goroutine. This saves a hand-off and applies backpressure to a peer that does not read
// its responses.
func (sc *serverConn) flush() error {
	if err := sc.out.put(sc.batch); err != nil {
		return err
	}
	if sc.batch = sc.batch[:0]; cap(sc.batch) > keptBufferBytesMax {
		sc.batch = nil
	}
	return sc.out.flush()
}

func (sc *serverConn) dispatch(f frame) {
	h := sc.t.handlers[f.method].Load()
	switch {
	case f.method == pingMethod && f.id == pingID:
		sc.pinged.Store(true)
		sc.batch = appendFrame(sc.batch, frameResponse, pingMethod, pingID, nil)
	case sc.s.purpose == purposeShard && f.method < ShardMethodMin:
		sc.batch = appendError(sc.batch, f.method, f.id, fmt.Sprintf("other shards may not call method %d", f.method))
	case h == nil:
		sc.batch = appendError(sc.batch, f.method, f.id, fmt.Sprint(noHandler, f.method))
	case h.fast != nil:
		resp, err := h.fast(sc.s.peer, f.payload, sc.scratch[:0])
		sc.batch = sc.appendResult(sc.batch, f.method, f.id, resp, err)
		if cap(resp) <= keptBufferBytesMax {
			sc.scratch = resp
		}
	default:
		sc.dispatchSlow(f, h.slow)
	}
}

func (sc *serverConn) dispatchSlow(f frame, h Handler) {
	t, q := sc.t, sc.s.quota()
	if sc.running.Add(1) > int64(t.cfg.CallsMax) {
		sc.running.Add(-1)
		sc.batch = appendFrame(sc.batch, frameBusy, f.method, f.id, nil)
		return
	}
	if q.runningHandlers.Add(1) > int64(t.cfg.HandlersMax) {
		q.runningHandlers.Add(-1)
		sc.running.Add(-1)
		sc.batch = appendFrame(sc.batch, frameBusy, f.method, f.id, nil)
		return
	}
	method, id, req := f.method, f.id, slices.Clone(f.payload)
	t.wg.Go(func() {
		defer sc.running.Add(-1)
		defer q.runningHandlers.Add(-1)
		resp, err := h(sc.s.peer, req)
		frame := sc.appendResult(make([]byte, 0, frameHeaderBytes+len(resp)), method, id, resp, err)
		if sc.out.put(frame) == nil { // on a broken connection the caller gets ErrLost by itself
			sc.out.signal()
		}
	})
}

// appendResult appends the frame for a handler's response or error.
func (sc *serverConn) appendResult(b []byte, method byte, id uint64, resp []byte, err error) []byte {
	if limit := sc.s.quota().frameBytesMax; err == nil && len(resp) > limit {
		err = fmt.Errorf("the answer has %d bytes, at most %d are allowed", len(resp), limit)
	}
	if err != nil {
		return appendError(b, method, id, err.Error())
	}
	return appendFrame(b, frameResponse, method, id, resp)
}

func appendError(b []byte, method byte, id uint64, text string) []byte {
	return appendFrame(b, frameError, method, id, []byte(truncateUTF8(text, errorTextBytesMax)))
}

const noHandler = "no handler for method "

// IsUnknownMethod reports whether a call has failed because the peer is of a release without that method.
func IsUnknownMethod(err error) bool { return err != nil && strings.Contains(err.Error(), noHandler) }
