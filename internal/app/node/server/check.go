package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"syscall"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
)

// A check of a configuration has no rules of its own. It calls the functions with which a start turns the settings
// into the node's parts, and drops the results. --check-config and the review of a running node share it (ADR 91).

// Check returns what would stop a start with the result of LoadConfig, and the warnings of loading its files. It binds
// no port and sends nothing. In the data directory it changes and locks nothing, so a node may be running there.
func Check(cfg *config.Config) (cautions []string, err error) {
	return (&process{cfg: cfg}).check()
}

// CheckSingle is Check for RunSingle.
func CheckSingle(cfg *config.Config) (cautions []string, err error) {
	return (&process{cfg: cfg, program: program{single: new(Single)}}).check()
}

func (p *process) check() (cautions []string, err error) {
	cfg, dir := p.cfg, p.cfg.String("dir")
	keys, problems := p.rehearse(cfg, false)
	if keys == nil && cfg.OffersNodeTLS() && len(problems) == 0 {
		// Only a closed data directory tells whether the node refuses plain text.
		_, err := loadTLS(cfg, true, slog.New(slog.DiscardHandler))
		cautions = append(cautions, fmt.Sprintf("the TLS files do not load, so the node would talk to the others in "+
			"plain text, or not start if its cluster already uses TLS: %v", err))
	}
	switch id, err := liveIdentity(cmp.Or(storage.QuarantinePath(dir), dir)); {
	case errors.Is(err, syscall.ENOTDIR):
		problems = append(problems, fmt.Errorf("dir: %w", err))
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, storage.ErrForeign):
		if name := cfg.String("node-id"); name != "" { // A start checks only a new id.
			if err := cluster.CheckID(name); err != nil {
				problems = append(problems, fmt.Errorf("node-id %w", err))
			}
		}
		fallthrough
	case err == nil && id.ClusterID == "":
		if cfg.String("node-id") == "" {
			problems = append(problems, chooseCluster(cfg))
		}
	}
	return cautions, config.JoinErrors(problems...)
}

// rehearse takes those steps of a start with cfg that depend on no data, as far as they have no effect. keys is nil if
// TLS is not used or its files do not load.
func (p *process) rehearse(cfg *config.Config, refusesPlain bool) (keys *certreload.Reloader, problems []error) {
	note := func(err error) {
		if err != nil {
			problems = append(problems, err)
		}
	}
	note(p.checkDir(cfg))
	note(checkLogFile(cfg))
	keys, err := loadTLS(cfg, refusesPlain, slog.New(slog.DiscardHandler))
	note(err)
	if err == nil && !isAuto(cfg.String("raft-addr")) { // A review leaves "auto" as it is.
		if err := peerPortConfig(cfg, keys).Check(); err != nil {
			note(fmt.Errorf("peer port: %w", err))
		}
	}
	problems = append(problems, portConflicts(cfg)...)
	_, err = archiveConfig(cfg) // The store has opened nothing yet.
	note(err)
	return keys, problems
}

// liveIdentity reads the identity in a data directory without its lock.
func liveIdentity(dir string) (storage.Identity, error) {
	view, err := storage.OpenLiveView(dir)
	if err != nil {
		return storage.Identity{}, err
	}
	defer view.Close()
	return view.Identity()
}
