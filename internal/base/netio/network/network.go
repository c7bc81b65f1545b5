// Package network lets a simulation stand in for the machine's TCP stack, so that whole nodes and the tools can run in
// one process under virtual time. On the machine's stack it also copes with a host name of which only some addresses
// work.
package network

import (
	"context"
	"net"
)

// Network opens connections. A nil Network means the machine's own. Its methods are safe for concurrent use.
type Network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// Listen listens on a simulated network, or else on the machine's with the given options.
func Listen(on Network, options *net.ListenConfig, family, addr string) (net.Listener, error) {
	if on != nil {
		return on.Listen(addr)
	}
	return options.Listen(context.Background(), family, addr)
}

// Dial connects over a simulated network, or else over the machine's with the given options.
func Dial(ctx context.Context, over Network, options *net.Dialer, addr string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(addr)
	if over == nil && !isName(host) {
		return options.DialContext(ctx, "tcp", addr)
	}
	if options.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, options.Timeout)
		defer cancel()
	}
	if over == nil {
		return dialName(ctx, options, host, port)
	}
	return over.Dial(ctx, addr)
}
