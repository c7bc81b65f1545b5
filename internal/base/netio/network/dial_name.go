package network

import (
	"context"
	"net"
	"time"
)

// attemptDelay is how long an address may stay silent before the next is dialed too. It is shorter than RFC 8305
// advises, because elections and probes allow only a fraction of a second.
const attemptDelay = 50 * time.Millisecond

// dialName differs from net.Dialer in that a silent address costs attemptDelay. The dialer would wait for two seconds
// or more before it tried another address of the same family.
func dialName(ctx context.Context, options *net.Dialer, name, port string) (net.Conn, error) {
	ips, err := net.DefaultResolver.LookupHost(ctx, name)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	conn, _, err := DialAny(ctx, nil, options, ips, port)
	return conn, err
}

// DialAny connects to the first of one or more IP addresses that answers, and says which that was. It dials them in
// order, each as soon as the one before has failed or has been silent for a moment. If all fail, it returns the error
// of the first.
func DialAny(
	ctx context.Context, over Network, options *net.Dialer, ips []string, port string,
) (conn net.Conn, ip string, err error) {
	if len(ips) == 1 {
		conn, err = Dial(ctx, over, options, net.JoinHostPort(ips[0], port))
		return conn, ips[0], err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var restConn net.Conn
	var restIP string
	firstFailed, restEnded := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(restEnded)
		select {
		case <-ctx.Done():
			return
		case <-firstFailed:
		case <-time.After(attemptDelay):
		}
		if restConn, restIP, _ = DialAny(ctx, over, options, ips[1:], port); restConn != nil {
			cancel()
		}
	}()
	if conn, ip, err = DialAny(ctx, over, options, ips[:1], port); err == nil {
		cancel()
	} else {
		close(firstFailed)
	}
	<-restEnded
	switch {
	case restConn == nil:
	case err != nil:
		return restConn, restIP, nil
	default:
		_ = restConn.Close()
	}
	return conn, ip, err
}
