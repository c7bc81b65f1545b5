// Package redisserver is the program under the name redis-server: one node for development, which test tools and
// compose files start as they start Redis (docs/adr/0081). It syncs every write, like any other node.
package redisserver

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/internal/node/server"
)

const (
	// Name is the file name under which the program behaves like this.
	Name = "redis-server"
	// readyText is what tools wait for.
	readyText = "* Ready to accept connections"
	// daemonEnv is set in the process that has been sent to the background.
	daemonEnv = "REDOUBT_IN_BACKGROUND"
)

// Version returns the answer to --version, from which tools take the version of Redis.
func Version(own string) string {
	return fmt.Sprintf("Redis server v=%s sha=00000000:0 malloc=go bits=%d build=redoubt-%s",
		redisversion.Current, strconv.IntSize, own)
}

// Run serves until the node is told to stop or fails. With daemonize it returns once another process serves.
func (s *Server) Run(version string) error {
	if s.daemonize && os.Getenv(daemonEnv) == "" {
		return s.startDaemon()
	}
	err := s.serve(version)
	if errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, storage.ErrLocked) {
		fmt.Println(linePrefix(), "# bind: Address already in use") // Tools look for these words, too.
	}
	return err
}

// linePrefix begins a line in the form of Redis's log.
func linePrefix() string {
	return fmt.Sprintf("%d:M %s", os.Getpid(), time.Now().Format("02 Jan 2006 15:04:05.000"))
}

func (s *Server) serve(version string) error {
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

// listenUnix opens unixsocket, if that is set. It replaces only a socket at which nobody listens.
func (s *Server) listenUnix() ([]net.Listener, error) {
	path := s.cfg.String("unixsocket")
	if path == "" {
		return nil, nil
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		if conn, err := net.Dial("unix", path); err == nil {
			_ = conn.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(path)
		}
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("unixsocket: %w", err)
	}
	if mode := s.cfg.Int("unixsocketperm"); mode != 0 {
		if err := os.Chmod(path, fs.FileMode(mode)); err != nil {
			return nil, errors.Join(fmt.Errorf("unixsocketperm: %w", err), l.Close())
		}
	}
	return []net.Listener{l}, nil
}

func pidText() string { return strconv.Itoa(os.Getpid()) + "\n" }

// announce writes the pidfile and Redis's line. As in Redis, the server runs on if it cannot write that file.
func (s *Server) announce(out io.Writer) {
	if path := s.cfg.String("pidfile"); path != "" {
		if err := os.WriteFile(path, []byte(pidText()), 0o644); err != nil {
			fmt.Fprintln(out, linePrefix(), "# Failed to write PID file:", err)
		}
	}
	fmt.Fprintln(out, linePrefix(), readyText, "tcp")
}

// removePIDFile leaves the file of another process, whose port this one may have failed to get.
func (s *Server) removePIDFile() {
	path := s.cfg.String("pidfile")
	if text, err := os.ReadFile(path); err == nil && string(text) == pidText() {
		_ = os.Remove(path)
	}
}

// startDaemon runs the program again in a session of its own, and passes its output on until it is ready.
func (s *Server) startDaemon() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	daemon := &exec.Cmd{
		Path: program, Args: os.Args, Env: append(os.Environ(), daemonEnv+"=yes"), Stdin: &s.stdin,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	output, err := daemon.StdoutPipe()
	if err != nil {
		return err
	}
	daemon.Stderr = daemon.Stdout
	if err := daemon.Start(); err != nil {
		return err
	}
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		fmt.Print(line)
		if strings.Contains(line, readyText) {
			return nil
		}
		if err != nil {
			_ = daemon.Wait()
			return fmt.Errorf("the server has not started: %v", daemon.ProcessState)
		}
	}
}
