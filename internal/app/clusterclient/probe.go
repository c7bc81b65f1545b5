package clusterclient

import (
	"context"
	"errors"
	"net"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
)

// PortIsOpen reports whether something accepts connections at addr. It sends nothing.
func (o Options) PortIsOpen(ctx context.Context, addr string) bool {
	c, err := network.Dial(ctx, o.Network, new(net.Dialer), addr)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// CheckNameServer fails if no address is resolved and a lookup has got no answer. That a name does not exist is an
// answer, and the usual one for a lost machine.
func (o Options) CheckNameServer(ctx context.Context, addrs []string) (failure error) {
	for _, addr := range addrs {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			continue
		}
		if _, err = net.DefaultResolver.LookupHost(ctx, host); err == nil {
			return nil
		}
		if dns, ok := errors.AsType[*net.DNSError](err); !ok || !dns.IsNotFound {
			failure = err
		}
	}
	return failure
}
