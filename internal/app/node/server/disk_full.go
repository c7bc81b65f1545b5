package server

import (
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/sdnotify"
	"github.com/redoubtdb/redoubt/resp/listen"
)

const (
	diskPollInterval = 250 * time.Millisecond
	// diskWaitMin is always waited, because a file system can report free space while a quota is exhausted.
	diskWaitMin = 3 * time.Second
	// freeBytesMin is the free space needed to start, twice a log segment. It is scaled down on a small disk, like the
	// node's own reserve.
	freeBytesMin = 32 << 20
)

// diskReserve converts the setting for cluster.Config, in which 0 means the default and a negative value no reserve.
func diskReserve(cfg *config.Config) int64 {
	if v := cfg.Bytes("disk-reserve-bytes"); v > 0 {
		return v
	}
	return -1
}

// freeBytesNeeded returns the free space at which the node restarts.
func freeBytesNeeded(cfg *config.Config) uint64 {
	if _, total, err := storage.DiskSpace(cfg.String("dir")); err == nil {
		return cluster.DiskFloor(cluster.DiskReserve(2*freeBytesMin, total))
	}
	return freeBytesMin
}

// awaitDiskSpace takes over when a full disk has stopped the node or kept it from starting; the data is as after a
// crash. It answers clients with an error until there is space, and then re-execs the program, so a supervisor sees it
// running throughout. It returns nil on a stop signal, and an error that wraps cause if the exec fails.
func awaitDiskSpace(cfg *config.Config, l *logs, signals <-chan os.Signal, cause error) error {
	dir, want := cfg.String("dir"), freeBytesNeeded(cfg)
	l.slog.Error("the disk is full: this node will restart once there is free space", "dir", dir,
		"wanted_bytes", want, "err", cause)
	closeRefusing := refuseClients(cfg, l.slog, want)
	sdnotify.Send(notifyDiskFull, l.slog)
	since, tick := time.Now(), time.NewTicker(diskPollInterval)
	defer tick.Stop()
	for {
		select {
		case sig := <-signals:
			closeRefusing()
			l.slog.Info("stopping", "signal", sig.String())
			return nil
		case <-tick.C:
		}
		free, _, err := storage.DiskSpace(dir) // If this fails, the restart will find out.
		if err == nil && free < want || time.Since(since) < diskWaitMin {
			continue
		}
		closeRefusing()
		l.slog.Info("disk space is available again; restarting", "free_bytes", free)
		return fmt.Errorf("%w (and it could not start again: %w)", cause, reexec())
	}
}

// refuseClients answers every client with MISCONF until end is called. It is best effort.
func refuseClients(cfg *config.Config, log *slog.Logger, want uint64) (end func()) {
	reloader, err := openTLS(cfg, false, log)
	if err != nil {
		return func() {}
	}
	text := fmt.Sprintf("MISCONF no room on disk: node %s has stopped, and restarts once %d MiB are free",
		cfg.String("node-id"), want>>20)
	r, err := listen.Refuse(cfg, clientTLS(cfg, reloader), log, text)
	if err != nil {
		log.Warn("cannot listen for clients while the disk is full", "err", err)
		return func() {}
	}
	return r.Close
}
