package transport

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// InstallSnapshot implements raft.Transport. It has no overall timeout, so it tolerates a slow link, and it resumes
// after a broken connection (docs/adr/0033). After an error the follower may or may not have installed the snapshot.
func (r *RaftTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	out := &snapshotSender{
		r: r, to: id, data: data,
		hello: installHello{Version: installVersion, Transfer: rand.Text(), Request: args},
	}
	out.changed.L = &out.mu
	result, err := out.send(func() (*stream, error) {
		return r.layer.dial(r.target(id, target), purposeInstall, r.timeout)
	})
	switch {
	case err != nil:
		return err
	case result.Response != nil:
		*resp = *result.Response
	}
	if result.Error != "" {
		return &RemoteError{Text: result.Error}
	}
	return nil
}

// snapshotSender sends one snapshot. The sending goroutine owns it, and shares the fields below mu with readAcks.
type snapshotSender struct {
	r     *RaftTransport
	to    raft.ServerID
	hello installHello
	data  io.Reader
	// window keeps up to installWindowBytes of the latest data for resending. It starts at offset hello.From.
	window []byte

	mu      sync.Mutex
	changed sync.Cond // signaled when a field below changes
	acked   int64     // bytes acknowledged by the follower
	result  *installResult
	connErr error // why the current connection broke
}

// send sends the snapshot over as many connections as it takes, unless the follower is replaced.
func (o *snapshotSender) send(dial func() (*stream, error)) (*installResult, error) {
	connected, timeout := time.Now(), retryTimeout
	for {
		var result *installResult
		s, err := dial()
		if err == nil {
			result, err = o.sendOn(s)
			connected, timeout = time.Now(), installResumeTimeout
		}
		var fatal *permanentError
		switch {
		case err == nil:
			return result, nil
		case errors.As(err, &fatal):
			return nil, fatal.err
		case o.replaced(err), time.Since(connected) > timeout:
			return nil, err
		}
		select {
		case <-time.After(retryInterval):
		case <-o.r.released:
			return nil, err
		}
	}
}

// replaced reports whether the follower was removed, and another data directory answers in its place. One that was only
// removed still gets the rest of its snapshot, because it handles no other message while it waits for that.
func (o *snapshotSender) replaced(dialErr error) bool {
	_, member := o.r.lookup(o.to)
	return !member && errors.Is(dialErr, ErrOtherInstance)
}

// permanentError is an error that reconnecting would not fix.
type permanentError struct{ err error }

func (f *permanentError) Error() string { return f.err.Error() }

// sendOn sends the rest of the snapshot over s, waits for the result, and closes s.
func (o *snapshotSender) sendOn(s *stream) (*installResult, error) {
	conn := idleTimeoutConn{s.Conn}
	var acks sync.WaitGroup
	defer acks.Wait()
	defer s.Close()
	if err := writeJSON(conn, nil, o.hello); err != nil {
		return nil, err
	}
	offset, result, err := readProgress(conn)
	if err != nil || result != nil {
		return result, err
	}
	if offset < o.hello.From || offset > o.hello.From+int64(len(o.window)) {
		return nil, &permanentError{fmt.Errorf("%w: a follower has %d bytes of a snapshot; %d were sent, and the last %d are buffered",
			ErrProtocol, offset, o.hello.From+int64(len(o.window)), len(o.window))}
	}
	if offset > 0 {
		s.t.cfg.Logger.Info("resuming a snapshot transfer", "peer", s.peer.NodeID, "bytes", offset, "total_bytes", o.hello.Request.Size)
	}
	o.mu.Lock()
	o.acked, o.connErr = offset, nil
	o.mu.Unlock()
	acks.Go(func() { o.readAcks(conn) })
	for sent := offset; sent < o.hello.Request.Size; {
		if result, err := o.awaitWindow(sent); result != nil || err != nil {
			return result, err
		}
		chunk, err := o.chunkAt(sent)
		if err != nil {
			return nil, &permanentError{fmt.Errorf("read the snapshot: %w", err)}
		}
		if _, err := conn.Write(chunk); err != nil {
			// The follower may have sent its result before the connection broke.
			result, readErr := o.awaitResult()
			if result != nil {
				return result, nil
			}
			return nil, errors.Join(err, readErr)
		}
		sent += int64(len(chunk))
	}
	return o.awaitResult()
}

// chunkAt returns the data at offset. If offset is the end of the window, it first reads another chunk into it.
func (o *snapshotSender) chunkAt(offset int64) ([]byte, error) {
	if have := offset - o.hello.From; have < int64(len(o.window)) {
		return o.window[have:], nil
	}
	if len(o.window)+installChunkBytes > installWindowBytes { // awaitWindow ensures that the first half is acknowledged
		o.window = o.window[:copy(o.window, o.window[installWindowBytes/2:])]
		o.hello.From += installWindowBytes / 2
	}
	if o.window == nil {
		o.window = make([]byte, 0, min(installWindowBytes, o.hello.Request.Size))
	}
	n := len(o.window)
	m, err := io.ReadFull(o.data, o.window[n:n+int(min(installChunkBytes, o.hello.Request.Size-offset))])
	o.window = o.window[:n+m]
	return o.window[n:], err
}

// awaitWindow blocks until another chunk would leave at most half the window unacknowledged. It returns early with the
// result or the connection's error.
func (o *snapshotSender) awaitWindow(sent int64) (*installResult, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for sent-o.acked > installWindowBytes/2-installChunkBytes && o.result == nil && o.connErr == nil {
		o.changed.Wait()
	}
	return o.result, o.connErr
}

func (o *snapshotSender) awaitResult() (*installResult, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.result == nil && o.connErr == nil {
		o.changed.Wait()
	}
	if o.result != nil {
		return o.result, nil
	}
	return nil, o.connErr
}

// readAcks reads the follower's progress until the result arrives or the connection breaks.
func (o *snapshotSender) readAcks(conn io.Reader) {
	for {
		offset, result, err := readProgress(conn)
		o.mu.Lock()
		if result == nil && err == nil {
			o.acked = max(o.acked, offset)
		}
		o.result, o.connErr = result, err
		o.changed.Broadcast()
		o.mu.Unlock()
		if result != nil || err != nil {
			return
		}
	}
}
