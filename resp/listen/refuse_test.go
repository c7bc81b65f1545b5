package listen

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// refuseSomewhere calls Refuse on a free port, and retries if another process takes the port first.
func refuseSomewhere(t *testing.T) *RefusingServer {
	t.Helper()
	for range 5 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		testenv.Must(t, err)
		port := l.Addr().(*net.TCPAddr).Port
		l.Close()
		cfg, lines := config.New(), fmt.Sprintf("bind 127.0.0.1\nport %d\n", port)
		if _, err := cfg.ParseReader("test", strings.NewReader(lines)); err != nil {
			t.Fatal(err)
		}
		if r, err := Refuse(cfg, nil, slog.New(slog.DiscardHandler), "MISCONF no room"); err == nil {
			return r
		}
	}
	t.Fatal("no port was free")
	return nil
}

func TestRefuse(t *testing.T) {
	t.Parallel()
	r := refuseSomewhere(t)
	silent, err := net.Dial("tcp", r.listeners[0].Addr().String()) // must hold up neither the others nor Close
	testenv.Must(t, err)
	defer silent.Close()
	for answered := 0; answered < 2*refusingConnsMax; {
		start := time.Now()
		nc, err := net.Dial("tcp", silent.RemoteAddr().String())
		testenv.Must(t, err)
		_, _ = io.WriteString(nc, "*1\r\n$4\r\nPING\r\n")
		got, err := io.ReadAll(nc)
		nc.Close()
		if err == nil && string(got) == "-MISCONF no room\r\n" {
			answered++
		} else if len(got) > 0 || time.Since(start) < refusingTimeout { // A stalled client is dropped by design.
			t.Fatalf("%q, %v", got, err)
		}
	}
	r.Close()
	if _, err := r.listeners[0].Accept(); !errors.Is(err, net.ErrClosed) {
		t.Error("it listens after Close")
	}
}

// scriptedListener returns scripted results from Accept.
type scriptedListener struct {
	net.Listener
	answers []func() (net.Conn, error)
}

func (l *scriptedListener) Accept() (net.Conn, error) {
	next := l.answers[0]
	l.answers = l.answers[1:]
	return next()
}

func TestRefuseGoesOnAfterAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		r := &RefusingServer{text: "MISCONF no room", slots: make(chan struct{}, 1)}
		r.accept(&scriptedListener{answers: []func() (net.Conn, error){
			func() (net.Conn, error) { return nil, syscall.EMFILE },
			func() (net.Conn, error) { return server, nil },
			func() (net.Conn, error) { return nil, net.ErrClosed },
		}}, slog.New(slog.DiscardHandler))
		if _, err := io.WriteString(client, "PING\r\n"); err != nil {
			t.Fatal(err)
		}
		if line, err := bufio.NewReader(client).ReadString('\n'); err != nil || line != "-MISCONF no room\r\n" {
			t.Errorf("%q, %v", line, err)
		}
		r.wg.Wait()
	})
}
