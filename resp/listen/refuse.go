package listen

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/middle/httpapi"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

const (
	refusingConnsMax = 64                     // concurrent connections
	refusingTimeout  = 500 * time.Millisecond // for a client's first request
	refusingReadMax  = 64 << 10               // bytes read of that request
)

// RefusingServer replies to every client with one error and disconnects. It lets a process whose node cannot start say
// why.
type RefusingServer struct {
	listeners []net.Listener
	cfg       *config.Config
	text      string
	slots     chan struct{}
	wg        sync.WaitGroup
}

// Refuse listens on the configured client ports. text is the error reply, including its code.
func Refuse(cfg *config.Config, t *tls.Config, log *slog.Logger, text string) (*RefusingServer, error) {
	listeners, err := Open(cfg, t, log)
	if err != nil {
		return nil, err
	}
	r := &RefusingServer{listeners: listeners, cfg: cfg, text: text, slots: make(chan struct{}, refusingConnsMax)}
	for _, l := range listeners {
		r.wg.Go(func() { r.accept(l, log) })
	}
	return r, nil
}

func (r *RefusingServer) accept(l net.Listener, log *slog.Logger) {
	Accept(l, log, func(nc net.Conn) {
		r.slots <- struct{}{}
		r.wg.Go(func() {
			r.answer(nc)
			<-r.slots
		})
	})
}

// answer reads the request first, because closing a socket with unread input resets it and may lose the reply.
func (r *RefusingServer) answer(nc net.Conn) {
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(refusingTimeout))
	if _, err := nc.Read(make([]byte, refusingReadMax)); err != nil {
		return
	}
	text := r.text
	switch session.PortAt(nc.LocalAddr(), r.cfg) {
	case session.HTTPPort:
		_, _ = nc.Write(httpapi.Unavailable(text))
		return
	case session.StandalonePort: // Workers survive no other code.
		_, reason, _ := strings.Cut(text, " ")
		text = "LOADING " + reason
	}
	_, _ = io.WriteString(nc, "-"+text+"\r\n")
}

// Close stops listening and waits for the open connections.
func (r *RefusingServer) Close() {
	Close(r.listeners)
	r.wg.Wait()
}
