package socket

import (
	"crypto/tls"
	"net"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/netio/mempipe"
)

// Pipe is the server's end of a connection in memory, which stands for a client that speaks HTTP. It tells what the
// kernel tells of a socket: the client's address, whether input is waiting, and whether the client has hung up.
type Pipe struct {
	*mempipe.End
	// These must be set before the Pipe is served. Local is nil for a user of the console, and TLS without TLS.
	Local net.Addr
	TLS   *tls.ConnectionState
	// OnClose, if not nil, is called when the server closes the Pipe for the first time.
	OnClose func()

	remote    net.Addr
	closeOnce sync.Once
}

// NewPipe returns both ends of a connection for a client at remote.
func NewPipe(remote net.Addr) (client net.Conn, server *Pipe) {
	near, far := mempipe.New()
	return near, &Pipe{End: far, remote: remote}
}

func (p *Pipe) RemoteAddr() net.Addr { return p.remote }

func (p *Pipe) LocalAddr() net.Addr {
	if p.Local == nil {
		return p.End.LocalAddr()
	}
	return p.Local
}

func (p *Pipe) Close() error {
	if p.OnClose != nil {
		p.closeOnce.Do(p.OnClose)
	}
	return p.End.Close()
}
