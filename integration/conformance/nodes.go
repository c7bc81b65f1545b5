package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const nodeCount = 3

// debugFlags let the suite use DEBUG and set every setting, as the suite does with the servers that it starts itself.
var debugFlags = []string{"--enable-debug-command", "yes", "--enable-protected-configs", "yes"}

// nodeFlags turn off fsync, because the suite makes about 100,000 sequential writes and checks only replies. They also
// select one I/O thread, because some tests rely on the order of commands across connections.
var nodeFlags = []string{"--lose-acknowledged-writes", "--appendfsync", "no", "--save", "", "--io-threads", "1"}

// servers is a three-node cluster, or a single redis-server if plain is set.
type servers struct {
	plain      bool
	standalone bool // the suite connects to a follower's standalone port
	proxied    bool // the suite connects to a proxy
	dir        string
	log        io.Writer // receives the tails of the logs after a fault
	flags      []string  // extra flags for the nodes

	t         *testcluster.Program // nil while stopped
	cluster   *testcluster.Cluster
	proxy     *testcluster.Proxy
	running   []*testcluster.Process
	redisAddr string // address of redis-server
}

func (s *servers) start(context.Context) error {
	s.stop()
	s.t = testcluster.NewProgram(s.dir, s.log)
	return s.t.Do(func() {
		if s.plain {
			s.startRedis()
			return
		}
		flags := slices.Concat(debugFlags, nodeFlags, s.flags)
		s.cluster = testcluster.Start(s.t, testcluster.Options{
			Nodes: nodeCount, Unchecked: true, Flags: flags, StandalonePorts: s.standalone || s.proxied,
		})
		for _, n := range s.cluster.Nodes {
			s.running = append(s.running, n.Process)
		}
		if s.proxied {
			s.proxy = s.cluster.StartProxy()
			s.running = append(s.running, s.proxy.Process)
		}
	})
}

func (s *servers) startRedis() {
	s.redisAddr = testcluster.FreeAddr(s.t)
	host, port, _ := net.SplitHostPort(s.redisAddr) // FreeAddr returns a well-formed address.
	dir := s.t.TempDir()
	command := append([]string{"redis-server", "--port", port, "--bind", host, "--dir", dir, "--save", ""}, debugFlags...)
	s.running = append(s.running, testcluster.Execute(s.t, "redis-server", filepath.Join(dir, "log"), command...))
	testcluster.AwaitWithin(s.t, testcluster.AwaitTimeout, "redis-server answers", func() bool {
		_, err := testcluster.Ask(s.redisAddr, "PING")
		return err == nil
	})
}

// addr waits for the leader.
func (s *servers) addr(context.Context) (addr string, err error) {
	if s.plain {
		return s.redisAddr, nil
	}
	err = s.t.Do(func() {
		addr = s.cluster.Leader().RespAddr
		switch {
		case s.standalone:
			addr = s.cluster.Followers()[0].StandaloneAddr
		case s.proxied:
			addr = s.proxy.Addr
		}
	})
	return addr, err
}

// check waits until all nodes are at one index, and compares their digests.
func (s *servers) check(context.Context) (err error) {
	if !s.plain {
		err = s.t.Do(func() { s.cluster.CheckDigests() })
	}
	if errors.Is(err, testcluster.ErrDiverged) {
		return fmt.Errorf("%w: %w", errFault, err)
	}
	for _, p := range s.running {
		if !p.Running() {
			s.t.Errorf("%s has ended", p.Name) // This makes End print its log.
			return fmt.Errorf("%w: %s has ended", errFault, p.Name)
		}
	}
	return err
}

// stop kills all servers and deletes their data.
func (s *servers) stop() {
	for _, p := range s.running {
		if p.Running() {
			p.Kill9()
		}
	}
	if s.t != nil {
		if err := s.t.End(); err != nil {
			fmt.Fprintln(s.log, err)
		}
	}
	s.t, s.cluster, s.running = nil, nil, nil
}
