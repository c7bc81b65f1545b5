package network

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// fakeMachine has addresses that come and go, and one name.
type fakeMachine struct {
	mu        sync.Mutex
	records   []string
	refusals  map[string]error // why an address cannot be bound
	listeners map[string]*fakeListener
}

func (m *fakeMachine) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *fakeMachine) nameListener() *nameListener {
	m.listeners = map[string]*fakeListener{}
	return &nameListener{
		lookUp: func(context.Context) (ips []string, _ error) {
			m.change(func() { ips = slices.Clone(m.records) })
			return ips, nil
		},
		listen: func(ip string) (net.Listener, error) {
			m.mu.Lock()
			defer m.mu.Unlock()
			if err := m.refusals[ip]; err != nil {
				return nil, err
			}
			m.listeners[ip] = &fakeListener{ip: ip, conns: make(chan net.Conn), closed: make(chan struct{})}
			return m.listeners[ip], nil
		},
	}
}

type fakeListener struct {
	ip     string
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *fakeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(l.ip)} }
func (l *fakeListener) Close() error   { l.once.Do(func() { close(l.closed) }); return nil }
func (l *fakeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

type fakeConn struct {
	net.Conn
	ip     string
	closed bool
}

func (c *fakeConn) Close() error { c.closed = true; return nil }

func TestListenerFollowsItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stale, early, late, unlisted = "192.0.2.9", "2001:db8::1", "192.0.2.1", "192.0.2.2"
		m := &fakeMachine{
			records:  []string{stale, early, late},
			refusals: map[string]error{stale: syscall.EADDRNOTAVAIL, late: syscall.EADDRNOTAVAIL},
		}
		l := m.nameListener()
		if err := l.open(); err != nil {
			t.Fatal(err)
		}
		accepted := make(chan net.Conn)
		go func() {
			defer close(accepted)
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				accepted <- conn
			}
		}()
		checkServes := func(ip string, within time.Duration) {
			t.Helper()
			time.Sleep(within)
			synctest.Wait()
			var at *fakeListener
			m.change(func() { at = m.listeners[ip] })
			if at == nil {
				t.Fatalf("%s is not bound", ip)
			}
			at.conns <- &fakeConn{ip: ip}
			if got := (<-accepted).(*fakeConn).ip; got != ip {
				t.Fatalf("accepted a connection at %s, want %s", got, ip)
			}
		}
		checkServes(early, 0)
		m.change(func() { delete(m.refusals, late) })
		checkServes(late, bindInterval)
		m.change(func() { m.records = []string{unlisted} })
		checkServes(unlisted, bindsPerLookup*bindInterval)
		checkServes(early, 0)

		_ = l.Close()
		<-accepted
		for _, one := range m.listeners {
			<-one.closed
		}
	})
}

func TestListenerOpensOneAddressAtFirst(t *testing.T) {
	const v6, v4 = "2001:db8::1", "192.0.2.1"
	m := &fakeMachine{records: []string{v6, v4}}
	l := m.nameListener()
	if err := l.open(); err != nil || len(m.listeners) != 1 || l.Addr().String() != v4+":0" {
		t.Fatalf("bound %v: %v", m.listeners, err)
	}
	_ = l.Close()
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) || len(m.listeners) != 1 {
		t.Errorf("after Close, bound %v: %v", m.listeners, err)
	}
	for want, refusals := range map[error]map[string]error{
		syscall.EADDRINUSE:    {v4: syscall.EADDRINUSE},
		syscall.EADDRNOTAVAIL: {v4: syscall.EADDRNOTAVAIL, v6: syscall.EADDRNOTAVAIL},
	} {
		m.refusals = refusals
		if err := m.nameListener().open(); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// hostsByBehaviour is a network whose hosts do what their names say.
type hostsByBehaviour struct{ Network }

func (hostsByBehaviour) Dial(ctx context.Context, addr string) (net.Conn, error) {
	switch host, _, _ := net.SplitHostPort(addr); host {
	case "silent":
		<-ctx.Done()
		return nil, ctx.Err()
	case "refusing":
		return nil, syscall.ECONNREFUSED
	case "late": // The connection is made just as the attempt is given up.
		<-ctx.Done()
		return new(fakeConn), nil
	default:
		return &fakeConn{ip: host}, nil
	}
}

func TestDialAny(t *testing.T) {
	for _, c := range []struct {
		ips   []string
		want  string
		err   error
		takes time.Duration // of virtual time
	}{
		{ips: []string{"live", "silent"}, want: "live"},
		{ips: []string{"refusing", "live"}, want: "live"},
		{ips: []string{"silent", "refusing", "silent", "live"}, want: "live", takes: 2 * attemptDelay},
		{ips: []string{"late", "live"}, want: "late", takes: attemptDelay},
		{ips: []string{"refusing", "silent"}, err: syscall.ECONNREFUSED, takes: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			began := time.Now()
			conn, ip, err := DialAny(ctx, hostsByBehaviour{}, new(net.Dialer), c.ips, "1")
			if took := time.Since(began); !errors.Is(err, c.err) || took != c.takes {
				t.Fatalf("%q: %v after %v", c.ips, err, took)
			}
			if err == nil && (ip != c.want || conn.(*fakeConn).closed) {
				t.Errorf("%q: connected to %s: %+v", c.ips, ip, conn)
			}
		})
	}
}
