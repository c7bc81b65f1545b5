// Package oom says which commands a full memory refuses (ADR 20, ADR 41).
package oom

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Stores reports whether the budget must have room for the arguments of a command.
func Stores(spec *command.Spec) bool { return spec.Is(command.DenyOOM) || expiresFields(spec) }

// Denies reports whether a command is refused because the data were above maxmemory when its entry was proposed.
func Denies(tx *engine.Tx, spec *command.Spec) bool {
	if tx.HasLevel(release.LevelReserves) {
		return tx.OOM && spec.Is(command.DenyOOM)
	}
	return tx.OOM && Stores(spec)
}

// expiresFields names the commands that Redis 8 allows above maxmemory, although each deadline takes memory.
func expiresFields(spec *command.Spec) bool {
	switch spec.Name {
	case "hexpire", "hpexpire", "hexpireat", "hpexpireat":
		return true
	}
	return false
}
