package proxy

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/tools/proxy/relay"
)

const (
	// fenceTimeMax is how long a fence is tried. By then its link has expired, which fences it too.
	fenceTimeMax    = 70 * time.Second
	fenceRetryPause = 20 * time.Millisecond
	// refusedLoginPause is how long a wrong password is not tried again.
	refusedLoginPause = 30 * time.Second
	// fencerIdleMax is how long the fencer keeps its connection.
	fencerIdleMax = 10 * time.Second
)

// fencer closes the batches that Sessions have given up (relay.Fences). It is a client of the proxy, so it follows the
// cluster as applications do. A link exists only for its user, so it logs in as the application had.
type fencer struct {
	proxy  *Proxy
	warned time.Time
	// refused is the login that has last failed, at refusedAt. A node answers repeated failures ever more slowly.
	refused   string
	refusedAt time.Time
	// conn is nil while there is no connection.
	conn  *respclient.Conn
	login string
	abort func()
}

func (f *fencer) run() {
	defer f.disconnect()
	for p := f.proxy; p.running.Err() == nil; {
		if fences, done := p.shared.Fences.Next(); len(fences) > 0 {
			f.insist(fences)
			done()
			continue
		}
		select {
		case <-p.shared.Fences.Ordered:
		case <-p.running.Done():
		case <-time.After(fencerIdleMax):
			f.disconnect()
		}
	}
}

// insist tries until the batches are fenced, or cannot be.
func (f *fencer) insist(fences []relay.Fence) {
	p := f.proxy
	if fences[0].Login == f.refused && time.Since(f.refusedAt) < refusedLoginPause {
		p.counts.unfenced.Add(int64(len(fences)))
		return
	}
	for began := time.Now(); time.Since(began) < fenceTimeMax; {
		err := f.try(fences)
		if err == nil {
			p.counts.fenced.Add(int64(len(fences)))
			return
		}
		f.disconnect()
		if reply, ok := errors.AsType[respclient.ReplyError](err); ok && !relay.Passing(string(reply)) {
			p.counts.unfenced.Add(int64(len(fences)))
			f.noteRefusal(reply)
			return
		}
		if !tick.Sleep(p.running, fenceRetryPause) {
			return
		}
	}
}

func (f *fencer) noteRefusal(err respclient.ReplyError) {
	if strings.HasPrefix(string(err), "WRONGPASS ") {
		f.refused = f.login
		f.refusedAt = time.Now()
	}
	if time.Since(f.warned) > time.Minute {
		f.warned = time.Now()
		f.proxy.cfg.Log.Warn("a node refuses to fence writes that were given up, so they may still run; "+
			"it may be older than 0.6.0, or their password may have changed", "err", err)
	}
}

func (f *fencer) try(fences []relay.Fence) error {
	if f.conn == nil || f.login != fences[0].Login {
		if err := f.connect(fences[0].Login); err != nil {
			return err
		}
	}
	args := []string{"REDOUBT", "LINK", "FENCE"}
	for _, fence := range fences {
		args = append(args, fence.Link, strconv.FormatUint(fence.Batch, 10))
	}
	return f.exchange(respclient.AppendCommand(nil, args...))
}

func (f *fencer) exchange(command []byte) error {
	if err := f.conn.SendRaw(command); err != nil {
		return err
	}
	reply, err := f.conn.Receive()
	if err == nil && reply.IsError() {
		return respclient.ReplyError(reply.Str)
	}
	return err
}

func (f *fencer) connect(login string) error {
	f.disconnect()
	near, far := net.Pipe()
	c := &conn{proxy: f.proxy, removed: true} // It does not count as a client.
	c.handle(func(time.Time) { c.begin(far, relay.Client{Own: true, AlwaysAnswered: true}) })
	stop := context.AfterFunc(f.proxy.running, func() { _ = near.Close() })
	f.abort = func() {
		stop()
		c.abort()
	}
	f.conn = respclient.NewConn(near)
	f.conn.Timeout = fenceTimeMax
	f.login = login
	if login == "" {
		return nil
	}
	return f.exchange([]byte(login))
}

func (f *fencer) disconnect() {
	if f.conn != nil {
		f.abort()
		_ = f.conn.Close()
		f.conn = nil
	}
}
