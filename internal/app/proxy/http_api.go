package proxy

import (
	"fmt"
	"net"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/middle/httpapi"
)

// apiMemoryDivisor gives the share of Config.MemoryMax that large HTTP requests may hold besides.
const apiMemoryDivisor = 4

// openAPI opens the address of the HTTP API, if it is configured.
func (p *Proxy) openAPI() error {
	if p.cfg.HTTPAPI == "" {
		return nil
	}
	secure, err := p.listenerTLS()
	if err != nil {
		return err
	}
	l, err := p.listenAt(p.cfg.HTTPAPI)
	if err != nil {
		return fmt.Errorf("serve the HTTP API at %s: %w", p.cfg.HTTPAPI, err)
	}
	p.warnIfExposed(l, secure != nil)
	if secure != nil {
		l = sockio.NewTLSListener(l, secure)
	}
	p.api.listener = l
	p.api.Server = httpapi.New(httpapi.Options{
		Connect:   func(peer httpapi.Peer) (net.Conn, error) { return p.Connect(peer.Remote) },
		Full:      func() bool { return p.api.Connections() >= int64(p.cfg.ClientsMax) },
		MemoryMax: p.cfg.MemoryMax / apiMemoryDivisor, Table: p.cfg.Table, Log: p.cfg.Log,
	})
	return nil
}

// httpAPI is the zero value unless the HTTP API is served.
type httpAPI struct {
	*httpapi.Server
	listener net.Listener
}
