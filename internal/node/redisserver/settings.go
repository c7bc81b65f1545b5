package redisserver

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/node/server"
)

// imageEnv is "yes" in the development image. It is a variable because compose files often start the server through
// a shell, where the entry point could add no option.
const imageEnv = "REDOUBT_DEVELOPMENT_IMAGE"

// dataFolder lies in Redis's dir, and has a data directory for each port.
const dataFolder = "redoubt-data"

// anyPeerPort lets the kernel choose.
const anyPeerPort = "127.0.0.1:0"

// Server is a node that is configured but not started.
type Server struct {
	// Warnings names the settings that have no effect.
	Warnings []config.Warning

	cfg       *config.Config
	redisDir  string       // the setting dir as it was given
	stdin     bytes.Buffer // what was read of it, for a daemon to read again
	daemonize bool
}

// Load reads the settings from Redis's command line. It changes no file, and returns the warnings even on error.
func Load(args []string, stdin io.Reader) (*Server, error) {
	s := &Server{cfg: config.New()}
	line, err := parseCommandLine(args)
	if err != nil {
		return s, err
	}
	if err := config.JoinErrors(s.setDefaults(), s.read(line, stdin), s.resolvePaths()); err != nil {
		return s, err
	}
	noFlags := pflag.NewFlagSet(Name, pflag.ContinueOnError)
	config.BindFlags(noFlags)
	if _, err := server.CompleteConfig(s.cfg, noFlags, nil); err != nil {
		return s, err
	}
	if len(s.cfg.JoinAddrs()) > 0 {
		return s, errors.New(`under this name Redoubt is a single node, without replicaof or join: ` +
			`"redoubt dev" runs three nodes, and "redoubt server" a member of a cluster`)
	}
	if s.cfg.String("raft-addr") == anyPeerPort {
		// An empty node listens for a cluster that counts on it, but none could know this port.
		return s, s.cfg.Derive("bootstrap-force", "yes")
	}
	return s, nil
}

func (s *Server) setDefaults() error {
	err := errors.Join(s.cfg.Derive("dir", "."), s.cfg.Derive("raft-addr", anyPeerPort))
	if os.Getenv(imageEnv) == "yes" {
		err = errors.Join(err, s.cfg.Derive("bind", "* -::*"), s.cfg.Derive("protected-mode", "no"))
	}
	return err
}

// read applies the file, standard input and the options, each over the ones before.
func (s *Server) read(line commandLine, stdin io.Reader) error {
	var errs []error
	note := func(warnings []config.Warning, err error) {
		s.takeWarnings(warnings)
		errs = append(errs, err)
	}
	if line.file != "" {
		note(s.cfg.ParseFile(line.file))
	}
	if line.stdin {
		note(s.cfg.ParseMore("standard input", io.TeeReader(stdin, &s.stdin)))
	}
	note(s.cfg.ParseOptions(line.options))
	return config.JoinErrors(errs...)
}

// takeWarnings keeps the warnings, except those about the settings that have an effect under this name alone.
func (s *Server) takeWarnings(warnings []config.Warning) {
	for _, w := range warnings {
		switch w.Name {
		case "daemonize": // Its value is always stored as no.
			s.daemonize = !w.Default
		case "pidfile", "unixsocket", "unixsocketperm", "dbfilename":
		default:
			s.Warnings = append(s.Warnings, w)
		}
	}
}

// fileSettings are relative to dir, because Redis makes that its working directory. A node must keep its own, since it
// may run again with the same arguments.
var fileSettings = []string{
	"logfile", "pidfile", "unixsocket", "aclfile", "tls-cert-file", "tls-key-file", "tls-ca-cert-file",
	"tls-ca-cert-dir", "tls-client-cert-file", "tls-client-key-file",
}

func (s *Server) resolvePaths() error {
	s.redisDir = s.cfg.String("dir")
	port := cmp.Or(s.cfg.Int("port"), s.cfg.Int("tls-port"))
	if port == 0 {
		return errors.New("a node needs a port or a tls-port, even beside a unixsocket")
	}
	err := s.cfg.Derive("dir", filepath.Join(s.redisDir, dataFolder, strconv.FormatInt(port, 10)))
	for _, name := range fileSettings {
		switch path := s.cfg.String(name); {
		case name == "logfile" && (path == "" || strings.EqualFold(path, "stdout")):
			err = errors.Join(err, s.cfg.Derive(name, "stdout"))
		case path != "" && !filepath.IsAbs(path):
			err = errors.Join(err, s.cfg.Derive(name, filepath.Join(s.redisDir, path)))
		}
	}
	if err != nil {
		return fmt.Errorf("dir: %w", err)
	}
	return nil
}
