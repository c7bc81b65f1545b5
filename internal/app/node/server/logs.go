package server

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/activity"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/text/userdata"
)

// logs holds the process's loggers, which share one destination and one level setting. The file is unbuffered and stays
// open until the process exits.
type logs struct {
	slog    *slog.Logger
	raft    hclog.Logger // forwards to slog through raftLog
	raftLog *raftLog
	level   *slog.LevelVar
	file    *logFile // nil when logging to stderr or stdout
	audit   activity.Tail
}

func openLogs(cfg *config.Config) (*logs, error) {
	var out io.Writer = os.Stderr
	l := &logs{level: new(slog.LevelVar)}
	if path := cfg.String("logfile"); strings.EqualFold(path, "stdout") { // Old Redis configurations use this value.
		out = os.Stdout
	} else if path != "" {
		at, err := logPath(cfg.String("dir"), path)
		if err != nil {
			return nil, fmt.Errorf("logfile: %w", err)
		}
		l.file = &logFile{path: at}
		if err := l.file.open(); err != nil {
			return nil, fmt.Errorf("logfile: %w", err)
		}
		out = l.file
	}
	options := &slog.HandlerOptions{Level: l.level, ReplaceAttr: hideUserData(cfg.Live("hide-user-data-from-log"))}
	l.slog = slog.New(slog.NewTextHandler(out, options))
	if cfg.String("log-format") == "json" {
		l.slog = slog.New(slog.NewJSONHandler(out, options))
	}
	l.slog = slog.New(l.audit.Watch(l.slog.Handler()))
	l.raftLog, l.raft = newRaftLog(l.slog, time.Now)
	_ = l.setLevel("", cfg.String("loglevel"))
	cfg.OnChange("loglevel", l.setLevel)
	return l, nil
}

// dataAttributes are those of log lines in which a key or the argument of a command can appear.
var dataAttributes = []string{"args", "cause", "command", "err", "loss", "panic", "reason"}

// hideUserData returns the function that obeys hide-user-data-from-log.
func hideUserData(hides config.Live) func([]string, slog.Attr) slog.Attr {
	return func(_ []string, a slog.Attr) slog.Attr {
		if hides.Bool() && slices.Contains(dataAttributes, a.Key) {
			return slog.String(a.Key, userdata.Hide(a.Value.String()))
		}
		return a
	}
}

// logPath returns the way to the log file. One in the data directory stays there, like the node's other files, when
// another directory takes that one's place. The directory then remains open until the process exits.
func logPath(dir, path string) (dirfd.Path, error) {
	name, inside := nameWithin(dir, path)
	if !inside {
		return dirfd.ByName(path), nil
	}
	if err := storage.MakeDir(dir); err != nil {
		return dirfd.Path{}, err
	}
	root, err := dirfd.Open(dir)
	if err != nil {
		return dirfd.Path{}, err
	}
	return root.Path().Join(name), nil
}

func nameWithin(dir, path string) (name string, inside bool) {
	absoluteDir, dirErr := dirfd.Abs(dir)
	absolute, fileErr := dirfd.Abs(path)
	name, err := filepath.Rel(absoluteDir, absolute)
	return name, errors.Join(dirErr, fileErr, err) == nil && filepath.IsLocal(name)
}

// checkLogFile checks that openLogs could open the log, without creating it.
func checkLogFile(cfg *config.Config) error {
	path := cfg.String("logfile")
	if path == "" || strings.EqualFold(path, "stdout") {
		return nil
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = unix.Access(filepath.Dir(path), unix.W_OK|unix.X_OK)
		if name, inside := nameWithin(cfg.String("dir"), path); inside && filepath.Dir(name) == "." && errors.Is(err, fs.ErrNotExist) {
			return nil // The start makes the data directory.
		}
	case err == nil && info.IsDir():
		err = unix.EISDIR
	default:
		err = unix.Access(path, unix.W_OK)
	}
	if err != nil {
		return fmt.Errorf("logfile cannot be written: %w", err)
	}
	return nil
}

// logFile reopens its path when the file has been renamed or removed, because logrotate's configuration for Redis sends
// no signal. It keeps the old file if the new one cannot be opened.
type logFile struct {
	path dirfd.Path
	mu   sync.Mutex // guards file
	file *os.File
}

func (l *logFile) open() error {
	f, err := l.path.OpenFile(os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	if l.file != nil {
		_ = l.file.Close()
	}
	l.file = f
	return nil
}

// Write implements io.Writer. Each call is one line.
func (l *logFile) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.path.Is(l.file) {
		_ = l.open()
	}
	return l.file.Write(p)
}

// setLevel applies one of Redis's four log levels. Raft logs every election at info, so that is shown only at verbose.
func (l *logs) setLevel(_, name string) error {
	raft := hclog.Warn
	switch name {
	case "debug":
		l.level.Set(slog.LevelDebug)
		raft = hclog.Debug
	case "verbose":
		l.level.Set(slog.LevelInfo)
		raft = hclog.Info
	case "warning":
		l.level.Set(slog.LevelWarn)
		raft = hclog.Error
	default:
		l.level.Set(slog.LevelInfo)
	}
	l.raftLog.minLevel.Store(int32(raft))
	return nil
}

// logFatal writes a fatal error to the log file, if there is one. main prints it to stderr in any case.
func (l *logs) logFatal(msg string, err error) {
	if l.file != nil {
		l.slog.Error(msg, "err", err)
	}
}
