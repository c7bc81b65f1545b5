// Package lobby answers clients while a node loads its snapshot, which is before the server can run. As in Redis, INFO
// shows the progress and commands get LOADING.
//
// The users are in the snapshot, so nobody can log in yet. The lobby therefore tells only what the health checks tell
// everybody, and it passes no connection on to the server: a client whose AUTH or SELECT it has refused must not go on
// as if that had worked.
package lobby

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// connsMax is how many connections one listener keeps. It closes further ones.
const connsMax = 1024

// listener is one whose clients go to the lobby until the server accepts from it.
type listener struct {
	net.Listener
	progress func() loading.Progress

	open    context.Context // ends when the lobby closes
	end     context.CancelFunc
	running sync.WaitGroup
	// first gets the connection that ends the lobby's last Accept, which cannot be interrupted. It is then closed.
	first chan net.Conn
}

// Open answers the clients of l until the first Accept or Close of the result, which takes the place of l.
func Open(l net.Listener, progress func() loading.Progress) net.Listener {
	lobby := &listener{Listener: l, progress: progress, first: make(chan net.Conn, 1)}
	lobby.open, lobby.end = context.WithCancel(context.Background())
	lobby.running.Go(lobby.run)
	return lobby
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.end()
	if nc, ok := <-l.first; ok {
		return nc, nil
	}
	return l.Listener.Accept()
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.end()
	err := l.Listener.Close()
	l.running.Wait()
	if nc, ok := <-l.first; ok {
		_ = nc.Close()
	}
	return err
}

// run ends at the first error. Clients then wait for the server, as they do during a short start.
func (l *listener) run() {
	defer close(l.first)
	slots := make(chan struct{}, connsMax)
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return
		}
		if l.open.Err() != nil {
			l.first <- nc
			return
		}
		select {
		case slots <- struct{}{}:
			l.running.Go(func() {
				l.answer(nc)
				<-slots
			})
		default:
			_ = nc.Close()
		}
	}
}

func (l *listener) answer(nc net.Conn) {
	defer nc.Close()
	defer context.AfterFunc(l.open, func() { _ = nc.Close() })()
	in, out := wire.NewReader(nc, nil), wire.NewWriter()
	in.SetAuthenticated(false)
	for {
		args, err := in.Next()
		if errors.Is(err, wire.ErrProtocol) { // It may only be larger than a stranger's request may be.
			_, _ = io.WriteString(nc, "-"+role.ErrLoading+"\r\n")
		}
		if err != nil {
			return
		}
		out.Reset()
		l.reply(out, strings.ToLower(string(args[0])))
		if _, err := nc.Write(out.Bytes()); err != nil {
			return
		}
	}
}

func (l *listener) reply(out *wire.Writer, name string) {
	switch name {
	case "info":
		var t info.Text
		t.Section("Persistence")
		t.Field("loading", 1)
		t.Field("async_loading", 0)
		l.progress().Info(t.Field)
		t.Section("Replication") // The node does not know its role yet, but must not pass for one that is in sync.
		t.Field("master_link_status", "down")
		t.Field("master_sync_in_progress", 0)
		t.Field("master_link_down_since_seconds", -1)
		out.BulkString(t.String())
	case "redoubt": // The tools show this to the operator.
		out.Error("LOADING this node is starting, and " + l.progress().String())
	default:
		out.Error(role.ErrLoading)
	}
}
