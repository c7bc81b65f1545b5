package server

import (
	"context"
	"io"
	"net"
	"os"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/listen"
)

// Single describes a node that stands in for one Redis. Those who start it take an open port, an answer to PING or a
// line of its output to mean that it accepts writes, and do not try again.
type Single struct {
	// Cautions are logged at the start.
	Cautions []string
	// Listen opens further listeners for clients.
	Listen func() ([]net.Listener, error)
	// OnReady is called once the node accepts writes. out reaches standard output and the log file.
	OnReady func(out io.Writer)

	backend *standIn // set by the start
}

// RunSingle is Run for such a node.
func RunSingle(cfg *config.Config, warnings []config.Warning, version string, single *Single) error {
	return run(&process{cfg: cfg, program: program{version, single}}, warnings)
}

const (
	// firstClientsWaitMax is how long clients wait to be accepted. If the log takes longer to apply, they get LOADING.
	firstClientsWaitMax = 5 * time.Second
	writablePoll        = 2 * time.Millisecond
)

// listenForClients opens a Single's further listeners first, because tools wait for a port and then use the socket.
func (s *server) listenForClients() error {
	if s.program.single == nil {
		return s.resp.Listen()
	}
	more, err := s.program.single.Listen()
	if err != nil {
		return err
	}
	if err := s.resp.Listen(); err != nil {
		listen.Close(more)
		return err
	}
	s.resp.AddListeners(more...)
	return nil
}

// serveClients begins to accept clients, and says so.
func (s *server) serveClients() error {
	addrs := []any{"node", s.cfg.String("node-id"), "resp", s.respAddr(), "raft", s.transport.Addr()}
	if s.program.single == nil {
		s.resp.Serve()
		if err := s.member.Settle(true); err != nil {
			return err
		}
		s.log.Info("ready to accept connections", addrs...)
		return nil
	}
	s.log.Info("listening", addrs...)
	patience, stopWaiting := context.WithTimeout(s.background, firstClientsWaitMax)
	serving := make(chan struct{})
	s.spawn(func(ctx context.Context) {
		err := s.settle(ctx)
		if err != nil && ctx.Err() == nil {
			s.fail(err)
		}
		stopWaiting()
		<-serving
		if err == nil {
			s.announceWritable()
		}
	})
	<-patience.Done()
	s.resp.Serve()
	close(serving)
	return nil
}

// settle waits until the node has its data, and deals with what an earlier run has left. Clients get LOADING until
// then.
func (s *server) settle(ctx context.Context) error {
	if !s.awaitWritable(ctx) {
		return ctx.Err()
	}
	if err := s.adoptDatabases(); err != nil {
		return err
	}
	if err := s.settleUsers(ctx); err != nil {
		return err
	}
	backend := s.program.single.backend
	if err := backend.takeRole(ctx); err != nil {
		return err
	}
	backend.settled.Store(true)
	return nil
}

func (s *server) awaitWritable(ctx context.Context) bool {
	for s.warmUp.loading.Load() || !s.node.Leading() {
		if !tick.Sleep(ctx, writablePoll) {
			return false
		}
	}
	return true
}

func (s *server) announceWritable() {
	var out io.Writer = os.Stdout
	if s.logs.file != nil {
		out = io.MultiWriter(s.logs.file, out)
	}
	s.program.single.OnReady(out)
}

// singleSegmentBytes keeps the directories small that tests leave behind, since a segment is allocated in advance.
const singleSegmentBytes = 2 << 20

// segmentBytes returns the size of the log's segments, or 0 for the default.
func (p *process) segmentBytes() int {
	if p.program.single != nil {
		return singleSegmentBytes
	}
	return p.sim.SegmentBytes
}
