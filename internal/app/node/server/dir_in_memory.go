package server

import (
	"fmt"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// checkOnDisk refuses a data directory in memory, unless the operator has given up durability (docs/adr/0037).
func checkOnDisk(cfg *config.Config) error {
	if dir := cfg.String("dir"); !cfg.Bool("lose-acknowledged-writes") && storage.InMemory(dir) {
		return fmt.Errorf("the data directory %s is in memory, so a reboot would lose acknowledged writes: put dir "+
			"on a disk, or set lose-acknowledged-writes yes", dir)
	}
	return nil
}

// checkDir is checkOnDisk with its exceptions. A stand-in for Redis often runs in the temporary folder of a test, and
// the volumes of a simulation stand for disks.
func (p *process) checkDir(cfg *config.Config) error {
	if p.program.single != nil || p.sim.Network != nil {
		return nil
	}
	return checkOnDisk(cfg)
}
