package network

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// bindInterval is the time between the attempts to bind the addresses that the machine lacks.
	bindInterval = time.Second
	// bindsPerLookup keeps the load on the name server low.
	bindsPerLookup = 30
)

// ListenAtName is like Listen, but serves every address of a host name that the machine has, or gets later. The
// standard library binds a single address, and fails if the machine lacks that one.
//
// The result is at first bound to one address, an IPv4 address if possible, and Addr returns that. The first Accept
// binds the others. A caller that opens several listeners can thus give one of those addresses to another listener.
func ListenAtName(on Network, options *net.ListenConfig, family, addr string) (net.Listener, error) {
	name, port, _ := net.SplitHostPort(addr)
	if on != nil || !isName(name) || port == "0" {
		return Listen(on, options, family, addr)
	}
	l := &nameListener{
		lookUp: func(ctx context.Context) ([]string, error) { return net.DefaultResolver.LookupHost(ctx, name) },
		listen: func(ip string) (net.Listener, error) {
			if net.ParseIP(ip).IsUnspecified() { // Some name servers block a name with 0.0.0.0, which would bind all.
				return nil, syscall.EADDRNOTAVAIL
			}
			return Listen(nil, options, family, net.JoinHostPort(ip, port))
		},
	}
	if err := l.open(); err != nil {
		return nil, err
	}
	return l, nil
}

func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return host != "" && err != nil
}

// nameListener merges the listeners of a name's addresses. An address stays bound until Close, even if the name loses
// it, because peers may still have the earlier answer.
type nameListener struct {
	lookUp func(context.Context) ([]string, error)
	listen func(ip string) (net.Listener, error)

	addr     net.Addr
	accepted chan acceptResult
	ctx      context.Context // ended by Close
	cancel   context.CancelFunc
	begin    sync.Once // starts follow, unless Close comes first
	running  sync.WaitGroup

	// These fields belong to the goroutine of follow while that runs.
	ips   []string                // the last answer for the name
	bound map[string]net.Listener // by IP address
}

type acceptResult struct {
	conn net.Conn
	err  error
}

// open binds the first address that the machine has.
func (l *nameListener) open() (err error) {
	if l.ips, err = l.lookUp(context.Background()); err != nil {
		return err
	}
	ipv4Bytes := func(ip string) int { return len(net.ParseIP(ip).To4()) } // 0 for IPv6
	slices.SortStableFunc(l.ips, func(a, b string) int { return cmp.Compare(ipv4Bytes(b), ipv4Bytes(a)) })
	for _, ip := range l.ips {
		var first net.Listener
		if first, err = l.listen(ip); err == nil {
			l.addr, l.bound = first.Addr(), map[string]net.Listener{ip: first}
			l.accepted = make(chan acceptResult)
			l.ctx, l.cancel = context.WithCancel(context.Background())
			return nil
		}
		if errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, syscall.EACCES) {
			return err
		}
	}
	return err
}

// follow serves the name's addresses until Close.
func (l *nameListener) follow() {
	for _, first := range l.bound {
		l.running.Go(func() { l.forward(first) })
	}
	for round := 1; ; round++ {
		l.bindMissing()
		if !tick.Sleep(l.ctx, bindInterval) {
			return
		}
		if round%bindsPerLookup != 0 {
			continue
		}
		if ips, err := l.lookUp(l.ctx); err == nil {
			l.ips = ips
		}
	}
}

// bindMissing ignores failures, because a stale record fails for ever, and whoever dials the name tries every address.
func (l *nameListener) bindMissing() {
	for _, ip := range l.ips {
		if l.bound[ip] != nil {
			continue
		}
		if further, err := l.listen(ip); err == nil {
			l.bound[ip] = further
			l.running.Go(func() { l.forward(further) })
		}
	}
}

// forward passes errors on too, so that the caller of Accept sets the pace of the attempts.
func (l *nameListener) forward(from net.Listener) {
	defer context.AfterFunc(l.ctx, func() { _ = from.Close() })()
	for l.ctx.Err() == nil {
		conn, err := from.Accept()
		select {
		case l.accepted <- acceptResult{conn, err}:
		case <-l.ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}
}

// Accept implements net.Listener.
func (l *nameListener) Accept() (net.Conn, error) {
	l.begin.Do(func() { l.running.Go(l.follow) })
	select {
	case result := <-l.accepted:
		return result.conn, result.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (l *nameListener) Addr() net.Addr { return l.addr }

// Close implements net.Listener. It may be called more than once.
func (l *nameListener) Close() error {
	l.begin.Do(func() {})
	l.cancel()
	l.running.Wait()
	for _, one := range l.bound {
		_ = one.Close()
	}
	return nil
}
