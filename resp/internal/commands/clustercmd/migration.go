package clustercmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Valkey starts a migration at its source, and Redis at its target. Here the target's log has it in both cases, and any
// node of a shard takes these commands, so that a failover does not stop a tool.

// migrateSlots is Valkey's CLUSTER MIGRATESLOTS.
func (e Env) migrateSlots(w *wire.Writer, args [][]byte, t topology.Cluster) {
	requests, errText := parseExports(args[2:], t)
	if errText == "" {
		errText = e.startExports(w, requests)
	}
	commands.ReplyOK(w, errText)
}

func (e Env) startExports(w *wire.Writer, requests []slots.Request) (errText string) {
	var all slots.Set
	for i := range requests {
		all = all.Union(requests[i].Slots)
	}
	if moving := slices.Collect(pendingMigrations(e.shardsStatus(), all).Slots()); len(moving) > 0 {
		return fmt.Sprintf("ERR I am already migrating slot %d.", moving[0])
	}
	for i, req := range requests {
		req.Migration = replication.NewID()
		if errText = commands.ChangeShards(e.Session.Ctx, e.Backend, req); errText == "" {
			continue
		}
		if i > 0 {
			errText += fmt.Sprintf(" (%d of the migrations had started already)", i)
			w.Notes().Failed(errors.New(errText))
		}
		break
	}
	return errText
}

func (e Env) shardsStatus() slots.Status { return commands.ShardsStatus(e.Session.Ctx, e.Backend) }

func (e Env) getMigrations(w *wire.Writer, _ [][]byte, t topology.Cluster) {
	writeJobs(w, listMigrations(e.shardsStatus(), func(*slots.Migration) bool { return true }), t)
}

// cancelExports is Valkey's CLUSTER CANCELSLOTMIGRATIONS, which leaves imports alone.
func (e Env) cancelExports(w *wire.Writer, _ [][]byte, t topology.Cluster) {
	n, errText := e.cancelMigrations(func(m *slots.Migration) bool { return m.Source == t[0].ID })
	if n == 0 && errText == "" {
		errText = "ERR No migrations ongoing"
	}
	commands.ReplyOK(w, errText)
}

// cancelMigrations cancels as many of the matching migrations as it can.
func (e Env) cancelMigrations(matches func(*slots.Migration) bool) (canceled int, errText string) {
	st := e.shardsStatus()
	for _, m := range listMigrations(st, matches) {
		if m.Phase.Ended() {
			continue
		}
		req := slots.Request{Action: slots.ActionCancel, Shard: m.Target, Migration: m.ID}
		if text := commands.ChangeShards(e.Session.Ctx, e.Backend, req); text != "" {
			errText = text
		} else {
			canceled++
		}
	}
	for i := range st.Shards {
		if s := &st.Shards[i]; s.Error != "" && canceled == 0 && errText == "" {
			errText = "TRYAGAIN the migrations to shard " + s.Shard + " are unknown: " + s.Error
		}
	}
	return canceled, errText
}

// migration is Redis's CLUSTER MIGRATION.
func (e Env) migration(w *wire.Writer, args [][]byte, t topology.Cluster) {
	errText := errUnknownArgument
	switch {
	case command.IsWord(args[2], "import"):
		errText = e.migrationImport(w, args[3:], t)
	case command.IsWord(args[2], "status"):
		errText = e.migrationStatus(w, args[3:], t)
	case command.IsWord(args[2], "cancel"):
		errText = e.migrationCancel(w, args[3:])
	}
	if errText != "" {
		w.Error(errText)
	}
}

func (e Env) migrationImport(w *wire.Writer, args [][]byte, t topology.Cluster) (errText string) {
	req, errText := parseImport(args, t)
	if errText != "" {
		return errText
	}
	if moving := pendingMigrations(e.shardsStatus(), req.Slots); !moving.Empty() {
		return "ERR overlapping import exists for slot range: " + rangesText(moving)
	}
	req.Migration = replication.NewID()
	if errText = commands.ChangeShards(e.Session.Ctx, e.Backend, req); errText == "" {
		w.BulkString(req.Migration)
	}
	return errText
}

func (e Env) migrationStatus(w *wire.Writer, args [][]byte, t topology.Cluster) (errText string) {
	matches, errText := parseFilter(args)
	if errText == "" {
		writeTasks(w, listMigrations(e.shardsStatus(), matches), t)
	}
	return errText
}

func (e Env) migrationCancel(w *wire.Writer, args [][]byte) (errText string) {
	matches, errText := parseFilter(args)
	if errText != "" {
		return errText
	}
	n, errText := e.cancelMigrations(matches)
	if errText == "" {
		w.Int(int64(n))
	}
	return errText
}
