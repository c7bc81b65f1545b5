// Package redisserver is the program under the name redis-server: one node for development, which test tools and
// compose files start as they start Redis (docs/adr/0081). It syncs every write, like any other node.
package redisserver

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
)

const (
	// Name is the file name under which the program behaves like this.
	Name = server.RedisName
	// readyText is what tools wait for.
	readyText = "* Ready to accept connections"
)

// Version returns the answer to --version, from which tools take the version of Redis.
func Version(own string) string {
	return fmt.Sprintf("Redis server v=%s sha=00000000:0 malloc=go bits=%d build=redoubt-%s",
		redisversion.Current, strconv.IntSize, own)
}

// Run serves until the node is told to stop or fails. With daemonize it returns once another process serves.
func (s *Server) Run(version string) error {
	if s.cfg.Bool("daemonize") && os.Getenv(daemonEnv) == "" {
		return s.startDaemon()
	}
	keepName()
	err := s.serve(version)
	if errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, storage.ErrLocked) {
		fmt.Println(linePrefix(), "# bind: Address already in use") // Tools look for these words, too.
	}
	return err
}

// keepName gives the process its name on Linux even if server.ProgramPath has not found the link that started it.
func keepName() {
	if f, err := os.OpenFile("/proc/self/comm", os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteString(Name)
		_ = f.Close()
	}
}

// linePrefix begins a line in the form of Redis's log.
func linePrefix() string {
	return fmt.Sprintf("%d:M %s", os.Getpid(), time.Now().Format("02 Jan 2006 15:04:05.000"))
}

func (s *Server) serve(version string) error {
	if path := s.cfg.String("unixsocket"); path != "" { // A start that must fail is to leave no data directory.
		if _, err := checkSocketPath(path); err != nil {
			return err
		}
	}
	cautions, err := s.checkData()
	if err != nil {
		return err
	}
	if err := s.makeDataFolder(); err != nil {
		return err
	}
	purpose := fmt.Sprintf("this is Redoubt %s as a single node, for development only; it syncs every write to %s",
		version, s.cfg.String("dir"))
	defer s.removePIDFile()
	return server.RunSingle(s.cfg, s.Warnings, version, &server.Single{
		Cautions: append([]string{purpose}, cautions...), Listen: s.listenUnix, OnReady: s.announce,
	})
}

func pidText() string { return strconv.Itoa(os.Getpid()) + "\n" }

// announce writes the pidfile and Redis's line. As in Redis, the server runs on if it cannot write that file.
func (s *Server) announce(out io.Writer) {
	if path := s.cfg.String("pidfile"); path != "" {
		if err := os.WriteFile(path, []byte(pidText()), 0o644); err != nil {
			fmt.Fprintln(out, linePrefix(), "# Failed to write PID file:", err)
		}
	}
	kind := "tcp"
	if s.cfg.SocketOnly() {
		kind = "unix"
	}
	fmt.Fprintln(out, linePrefix(), readyText, kind)
}

// removePIDFile leaves the file of another process, whose port this one may have failed to get.
func (s *Server) removePIDFile() {
	path := s.cfg.String("pidfile")
	if text, err := os.ReadFile(path); err == nil && string(text) == pidText() {
		_ = os.Remove(path)
	}
}
