package server

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// logs holds the process's loggers, which share one destination and one level setting. The file is unbuffered and stays
// open until the process exits.
type logs struct {
	slog    *slog.Logger
	raft    hclog.Logger // forwards to slog through raftLog
	raftLog *raftLog
	level   *slog.LevelVar
	file    *logFile // nil when logging to stderr or stdout
}

func openLogs(cfg *config.Config) (*logs, error) {
	var out io.Writer = os.Stderr
	l := &logs{level: new(slog.LevelVar)}
	if path := cfg.String("logfile"); strings.EqualFold(path, "stdout") { // Old Redis configurations use this value.
		out = os.Stdout
	} else if path != "" {
		dir, err1 := filepath.Abs(cfg.String("dir"))
		file, err2 := filepath.Abs(path)
		if err1 == nil && err2 == nil && filepath.Dir(file) == dir {
			if err := storage.MakeDir(cfg.String("dir")); err != nil {
				return nil, fmt.Errorf("logfile: %w", err)
			}
		}
		l.file = &logFile{path: path}
		if err := l.file.open(); err != nil {
			return nil, fmt.Errorf("logfile: %w", err)
		}
		out = l.file
	}
	options := &slog.HandlerOptions{Level: l.level}
	l.slog = slog.New(slog.NewTextHandler(out, options))
	if cfg.String("log-format") == "json" {
		l.slog = slog.New(slog.NewJSONHandler(out, options))
	}
	l.raftLog, l.raft = newRaftLog(l.slog, time.Now)
	_ = l.setLevel("", cfg.String("loglevel"))
	cfg.OnChange("loglevel", l.setLevel)
	return l, nil
}

// logFile reopens its path when the file has been renamed or removed, because logrotate's configuration for Redis sends
// no signal. It keeps the old file if the new one cannot be opened.
type logFile struct {
	path string
	mu   sync.Mutex // guards file
	file *os.File
}

func (l *logFile) open() error {
	f, err := os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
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
	named, err1 := os.Stat(l.path)
	own, err2 := l.file.Stat()
	if err1 != nil || err2 != nil || !os.SameFile(named, own) {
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
