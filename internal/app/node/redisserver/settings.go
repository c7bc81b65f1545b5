package redisserver

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// imageEnv is "yes" in the development image. It is a variable because compose files often start the server through
// a shell, where the entry point could add no option.
const imageEnv = "REDOUBT_DEVELOPMENT_IMAGE"

// dataFolder lies in Redis's dir, and has a data directory for each port, or for each socket without one.
const dataFolder = "redoubt-data"

// anyPeerPort lets the kernel choose.
const anyPeerPort = "127.0.0.1:0"

// Server is a node that is configured but not started.
type Server struct {
	// Warnings names the settings that have no effect.
	Warnings []config.Warning

	cfg        *config.Config
	redisDir   string   // the setting dir as it was given
	publicArgs []string // the arguments that a daemon shows
}

// Load reads the settings from Redis's command line, and calls stdin if that names standard input. It changes no file,
// and returns the warnings even on error.
func Load(args []string, stdin func() ([]byte, error)) (*Server, error) {
	s := &Server{cfg: config.NewStandIn()}
	line, err := parseCommandLine(args)
	if err != nil {
		return s, err
	}
	s.publicArgs = line.public
	if err := config.JoinErrors(s.setDefaults(), s.read(line, stdin), s.resolvePaths()); err != nil {
		return s, err
	}
	noFlags := pflag.NewFlagSet(Name, pflag.ContinueOnError)
	config.BindFlags(noFlags)
	if _, err := server.CompleteConfig(s.cfg, noFlags, nil); err != nil {
		return s, err
	}
	if len(s.cfg.JoinAddrs()) > 0 {
		return s, errors.New(`under this name Redoubt is a single node, without join: ` +
			`"redoubt dev" runs three nodes, and "redoubt server" a member of a cluster`)
	}
	if s.cfg.String("raft-addr") == anyPeerPort {
		// An empty node listens for a cluster that counts on it, but none could know this port.
		return s, s.cfg.Derive("bootstrap-force", "yes")
	}
	return s, nil
}

// Check makes the checks of --check-config beyond those of Load, which must have succeeded.
func (s *Server) Check() error {
	_, err := server.CheckSingle(s.cfg) // A single node has no peers, which the cautions are about.
	return errors.Join(s.cfg.CheckCache(), err)
}

func (s *Server) setDefaults() error {
	err := errors.Join(s.cfg.Derive("dir", "."), s.cfg.Derive("raft-addr", anyPeerPort))
	if os.Getenv(imageEnv) == "yes" {
		err = errors.Join(err, s.cfg.Derive("bind", "* -::*"), s.cfg.Derive("protected-mode", "no"))
	}
	return err
}

// read applies the file, standard input and the options, each over the ones before.
func (s *Server) read(line commandLine, stdin func() ([]byte, error)) error {
	var errs []error
	note := func(warnings []config.Warning, err error) {
		s.takeWarnings(warnings)
		errs = append(errs, err)
	}
	if line.file != "" {
		note(s.cfg.ParseFile(line.file))
	}
	if line.stdin {
		text, err := stdin()
		note(nil, err)
		note(s.cfg.ParseMore("standard input", bytes.NewReader(text)))
	}
	note(s.cfg.ParseOptions(line.options))
	// With the node's own group in its place, unixsocketperm would admit other users than those meant.
	hasGroup := slices.ContainsFunc(s.Warnings, func(w config.Warning) bool { return w.Name == "unixsocketgroup" })
	if hasGroup && s.cfg.String("unixsocket") != "" {
		errs = append(errs, errors.New("unixsocketgroup is not supported: remove it, and put the socket into a setgid folder of that group"))
	}
	return config.JoinErrors(errs...)
}

// takeWarnings keeps the warnings, except those about the settings that have an effect under this name alone.
func (s *Server) takeWarnings(warnings []config.Warning) {
	for _, w := range warnings {
		switch w.Name {
		case "daemonize", "pidfile", "unixsocket", "unixsocketperm", "dbfilename":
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
	var err error
	for _, name := range fileSettings {
		switch path := s.cfg.String(name); {
		case name == "logfile" && (path == "" || strings.EqualFold(path, "stdout")):
			err = errors.Join(err, s.cfg.Derive(name, "stdout"))
		case path != "" && !filepath.IsAbs(path):
			err = errors.Join(err, s.cfg.Derive(name, filepath.Join(s.redisDir, path)))
		}
	}
	folder := strconv.FormatInt(s.port(), 10)
	if s.cfg.SocketOnly() {
		folder = socketFolder(s.redisDir, s.cfg.String("unixsocket"))
	}
	if err = errors.Join(err, s.cfg.Derive("dir", filepath.Join(s.redisDir, dataFolder, folder))); err != nil {
		return fmt.Errorf("dir: %w", err)
	}
	return nil
}

// port returns the port for clients, or 0.
func (s *Server) port() int64 { return cmp.Or(s.cfg.Int("port"), s.cfg.Int("tls-port")) }
