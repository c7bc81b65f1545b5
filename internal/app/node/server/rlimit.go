package server

import (
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/config"
)

const (
	// descriptorsReserved covers peer connections (up to 256), log and snapshot files, listeners, and clients that are
	// being rejected.
	descriptorsReserved = 384
	// clientsMin is the smallest client capacity with which a node starts.
	clientsMin = 16
)

// clampMaxClients fits maxclients to the file descriptor limit, as Redis does. Otherwise clients could leave no
// descriptor for the log, and a node that cannot write its log stops.
func clampMaxClients(cfg *config.Config, log *slog.Logger) error {
	var limit syscall.Rlimit // Go has already raised the soft limit to the hard one.
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("RLIMIT_NOFILE: %w", err)
	}
	return limitClients(cfg, log, uint64(limit.Cur))
}

func limitClients(cfg *config.Config, log *slog.Logger, descriptors uint64) error {
	if descriptors < descriptorsReserved+clientsMin {
		return fmt.Errorf("the process may open %d files and connections (ulimit -n), but needs at least %d",
			descriptors, descriptorsReserved+clientsMin)
	}
	capacity := int64(min(descriptors-descriptorsReserved, 1<<31))
	if want := cfg.Int("maxclients"); want > capacity {
		log.Warn("lowered maxclients to fit the open file limit (ulimit -n)", "configured", want, "maxclients", capacity, "descriptors", descriptors)
		if err := cfg.Derive("maxclients", strconv.FormatInt(capacity, 10)); err != nil {
			return fmt.Errorf("lower maxclients: %w", err)
		}
	}
	cfg.OnChange("maxclients", func(_, is string) error {
		if n, err := strconv.ParseInt(is, 10, 64); err != nil || n > capacity {
			// Clients see Redis's exact text.
			return errors.New("The operating system is not able to handle the specified number of clients, try with " + strconv.FormatInt(capacity, 10))
		}
		return nil
	})
	return nil
}
