package server

import (
	"context"
	"io"
	"net"
	"os"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/tick"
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

// serveClients begins to accept clients, and says so.
func (s *server) serveClients() error {
	addrs := []any{"node", s.cfg.String("node-id"), "resp", s.respAddr(), "raft", s.transport.Addr()}
	if s.program.single == nil {
		s.resp.Serve()
		s.log.Info("ready to accept connections", addrs...)
		return nil
	}
	listeners, err := s.program.single.Listen()
	if err != nil {
		return err
	}
	s.resp.AddListeners(listeners...)
	s.log.Info("listening", addrs...)
	ctx, cancel := context.WithTimeout(s.background, firstClientsWaitMax)
	defer cancel()
	s.awaitWritable(ctx)
	s.resp.Serve()
	s.spawn(s.announceWritable)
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

func (s *server) announceWritable(ctx context.Context) {
	if !s.awaitWritable(ctx) {
		return
	}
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
