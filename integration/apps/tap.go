package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// tap relays the connections of one application unchanged, and collects the error replies that it sees.
type tap struct {
	addr   string
	dialer dialer

	mu      sync.Mutex
	replies map[measure][]string
}

// dialer connects to a server, with or without TLS.
type dialer interface {
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
}

// startTap starts a tap in front of a server. It runs until t ends.
func startTap(t testcluster.T, d dialer, server string) *tap {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p := &tap{dialer: d, addr: l.Addr().String(), replies: map[measure][]string{}}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { p.relay(ctx, client, server) })
		}
	})
	t.Cleanup(func() {
		cancel()
		_ = l.Close()
		wg.Wait()
	})
	return p
}

// relay returns when either side has closed its connection, and closes the other.
func (p *tap) relay(ctx context.Context, client net.Conn, addr string) {
	defer client.Close()
	server, err := p.dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	var wg sync.WaitGroup
	var requests popWatcher
	wg.Go(func() {
		_, _ = io.Copy(server, io.TeeReader(client, &requests))
		_ = server.Close()
	})
	scanErrors(io.TeeReader(server, client), func(reply string) { p.note(reply, requests.pops.Load()) })
	_ = client.Close()
	wg.Wait()
}

var blockingPop = regexp.MustCompile(`(?i)^\*\d+\r\n\$\d+\r\n(BLPOP|BRPOP|BLMOVE|BZPOPMIN)\r\n`)

// popWatcher knows whether the latest request is a blocking pop. Workers send those alone.
type popWatcher struct{ pops atomic.Bool }

func (w *popWatcher) Write(request []byte) (int, error) {
	w.pops.Store(blockingPop.Match(request))
	return len(request), nil
}

func (p *tap) note(reply string, toPop bool) {
	// Libraries provoke these on a healthy server, to learn what it has.
	if strings.HasPrefix(reply, "NOSCRIPT") || strings.HasPrefix(reply, "ERR unknown") {
		return
	}
	kind := replies
	if toPop {
		kind = popErrors
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replies[kind] = append(p.replies[kind], reply)
}

// moveTo enters the error replies since its last call into a cell.
func (p *tap) moveTo(c *cell) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for kind, seen := range p.replies {
		c.add(kind, seen...)
	}
	clear(p.replies)
}

// scanErrors reads replies until their end, and calls found for each error, also inside an array.
func scanErrors(replies io.Reader, found func(string)) {
	r := bufio.NewReader(replies)
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return
		}
		text := strings.TrimSpace(line[1:])
		switch line[0] {
		case '-':
			found(text)
		case '$', '=':
			if size, err := strconv.Atoi(text); err == nil && size >= 0 {
				_, _ = r.Discard(size + len("\r\n")) // The next read meets the same error.
			}
		}
	}
}
