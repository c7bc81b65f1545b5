package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bubble"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// emptyNetwork has no other machine on it.
type emptyNetwork struct{}

func (emptyNetwork) Dial(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }

func (emptyNetwork) Listen(addr string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(addr)
	ctx, cancel := context.WithCancel(context.Background())
	return idleListener{net.TCPAddrFromAddrPort(at), ctx.Done(), cancel}, err
}

type idleListener struct {
	addr   net.Addr
	closed <-chan struct{}
	close  func()
}

func (l idleListener) Addr() net.Addr { return l.addr }

func (l idleListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l idleListener) Close() error {
	l.close()
	return nil
}

func startAlone(t *testing.T, dir string) (*server, error) {
	sim := Simulation{Network: emptyNetwork{}, Logger: slog.New(slog.DiscardHandler), SegmentBytes: 64 << 10}
	p, err := sim.newProcess([]string{
		"--dir=" + dir, "--node-id=n1", "--bootstrap", "--resp-addr=127.0.0.1:1", "--raft-addr=127.0.0.1:2",
	})
	testenv.Must(t, err)
	return p.start()
}

// With --rejoin the process goes on after a start that has failed, so that start must leave nothing running.
func TestFailedStartClosesRaftsTransport(t *testing.T) {
	bubble.Run(t, false, func(t *testing.T) {
		dir, err := storage.Open(storage.Options{Path: t.TempDir(), NodeID: "n1", SegmentBytes: 64 << 10})
		testenv.Must(t, err)
		testenv.Must(t, errors.Join(dir.SetLevel(9999), dir.Close())) // cluster.Open refuses this.
		_, err = startAlone(t, dir.Path())
		testenv.Contains(t, fmt.Sprint(err), "9999")
		time.Sleep(time.Minute)
		var stacks strings.Builder
		testenv.Must(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
		// The profile also has the goroutines that Raft has left behind in other tests; see package bubble.
		if strings.Contains(stacks.String(), "raft.(*NetworkTransport)") {
			t.Errorf("Raft's listener outlives the start that has failed:\n%s", &stacks)
		}
	})
}

// A recovery restarts the node, whose memory may be the last good copy. No time passes between the damage and the
// request, so the periodic reading cannot have found it.
func TestRecoveryFindsUnnoticedDamage(t *testing.T) {
	for file, word := range map[string]string{
		"log/00000000000000000001-0000000000000000.wal": "Servers", "log/meta": "Segments", "identity": "node_id",
	} {
		bubble.Run(t, false, func(t *testing.T) {
			s, err := startAlone(t, t.TempDir())
			testenv.Must(t, err)
			defer func() {
				s.resp.Close(0)
				testenv.Must(t, s.closeAll())
				time.Sleep(time.Minute) // Some goroutines end at their next timer.
			}()
			time.Sleep(5 * time.Second)
			synctest.Wait()
			testenv.FlipBit(t, filepath.Join(s.dir.Path(), file), word)
			err = s.takeoverOp(clusterclient.OpPrepareTakeover, []string{"{}"})
			testenv.Contains(t, fmt.Sprint(err), "it would have to restart", file+" is damaged")
		})
	}
}
