// Package servercmd is TIME, the save commands, MONITOR, SHUTDOWN, MODULE and LOLWUT. Redis's save commands take Raft
// snapshots here. Durability does not depend on them; they let the log be compacted.
package servercmd

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/cmdinfo"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	Client  events.Monitor
	Events  *events.Router
	Backend Backend
	Saves   *Saves
	Modules []command.ModuleInfo
	Log     *slog.Logger
	Serving context.Context // ends when the server closes
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	Time() time.Time
	Shutdown()
	ReportedVersion() string
}

const saveFlags = command.Admin | command.NoScript | command.NoAsyncLoading

// Commands is the family's table, without LOLWUT.
var Commands = []commands.Entry[Env]{
	commands.Server("time", 1, commands.AnyTime|command.Fast, "2.6.0", Env.timeNow, "Returns this node's clock.").
		WithTips(commands.Nondeterministic).As(effect.Query),
	commands.Server("lastsave", 1, commands.AnyTime|command.Fast, "1.0.0", Env.lastSave,
		"Returns when the newest snapshot was finished.").WithCategories("admin", "dangerous").
		WithTips(commands.Nondeterministic).As(effect.Query),
	commands.Server("save", 1, saveFlags|command.NoMulti, "1.0.0", Env.save, "Takes a snapshot and waits for it.").
		WithComplexity("O(N) where N is the number of keys of all databases").As(effect.Operation),
	commands.Server("bgsave [SCHEDULE]@3.2.2", -1, saveFlags, "1.0.0", Env.bgSave,
		"Starts a snapshot in the background.").As(effect.Operation),
	commands.Server("bgrewriteaof", 1, saveFlags, "1.0.0", Env.bgRewriteAOF,
		"Starts a snapshot, which compacts the log.").As(effect.Operation),
	commands.Server("monitor", 1, commands.AdminAnyTime, "1.0.0", Env.monitor,
		"Shows the commands of all clients of this node from now on.").As(effect.OwnProtocol),
	commands.Server("shutdown [NOSAVE | SAVE] [NOW]@7.0.0 [FORCE]@7.0.0 [ABORT]@7.0.0", -1,
		commands.AdminAnyTime|command.NoMulti|command.AllowBusy, "1.0.0", Env.shutdown,
		"Transfers leadership and stops this node.").As(effect.Operation),
	{
		Spec: commands.Container("server", "module", "4.0.0", "Lists the modules whose commands are built in."),
		Subs: []commands.Entry[Env]{
			commands.Server("module|list", 2, command.Admin|command.NoScript, "4.0.0", Env.moduleList,
				"Lists the modules of Redis whose commands are built in.").WithTips(commands.Unordered).
				As(effect.Operation),
			commands.Help[Env]("server", "module", "5.0.0"),
		},
	},
}

func (e Env) moduleList(w *wire.Writer, _ [][]byte) { cmdinfo.WriteModules(w, e.Modules) }

func (e Env) timeNow(w *wire.Writer, _ [][]byte) { WriteTime(w, e.Backend.Time()) }

// WriteTime writes the reply to TIME.
func WriteTime(w *wire.Writer, now time.Time) {
	w.Array(2)
	w.BulkString(strconv.FormatInt(now.Unix(), 10))
	w.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
}

func (e Env) lastSave(w *wire.Writer, _ [][]byte) { w.Int(e.Saves.last().Unix()) }

const errSaving = "ERR Background save already in progress"

func (e Env) save(w *wire.Writer, _ [][]byte) {
	done := make(chan error, 1)
	if e.Saves.start(saveRDB, true, done) == saveRDB {
		w.Error(errSaving)
		return
	}
	select {
	case err := <-done:
		commands.ReplyDone(w, "ERR the snapshot failed: ", callnotes.Refusal(err))
	case <-e.Session.Ctx.Done():
		w.Error("ERR the connection is closing; the snapshot continues")
	case <-e.Serving.Done():
		w.Error("ERR this node is shutting down")
	}
}

func (e Env) bgSave(w *wire.Writer, args [][]byte) {
	later := len(args) == 2 && command.IsWord(args[1], "schedule")
	if len(args) > 1 && !later {
		w.Error(command.ErrSyntax)
		return
	}
	switch underWay := e.Saves.start(saveRDB, later, nil); {
	case underWay == saveNone:
		w.Simple("Background saving started")
	case underWay == saveRDB:
		w.Error(errSaving)
	case later:
		w.Simple("Background saving scheduled")
	default:
		w.Error("ERR Another child process is active (AOF?): can't BGSAVE right now. " +
			"Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.")
	}
}

func (e Env) bgRewriteAOF(w *wire.Writer, _ [][]byte) {
	switch e.Saves.start(saveAOF, true, nil) {
	case saveNone:
		w.Simple("Background append only file rewriting started")
	case saveAOF:
		w.Error("ERR Background append only file rewriting already in progress")
	default:
		w.Simple("Background append only file rewriting scheduled")
	}
}

// shutdown accepts SAVE, NOSAVE, NOW and FORCE but ignores them: every acknowledged write is in the log, and a graceful
// shutdown cannot fail. On success the connection closes without a reply.
func (e Env) shutdown(w *wire.Writer, args [][]byte) {
	seen := map[string]bool{}
	for _, a := range args[1:] {
		option := strings.ToLower(string(a))
		if !slices.Contains([]string{"save", "nosave", "now", "force", "abort"}, option) {
			w.Error(command.ErrSyntax)
			return
		}
		seen[option] = true
	}
	if (seen["abort"] && len(seen) > 1) || (seen["save"] && seen["nosave"]) {
		w.Error(command.ErrSyntax)
		return
	}
	if seen["abort"] {
		w.Error("ERR No shutdown in progress.")
		return
	}
	e.Log.Warn("SHUTDOWN", "client", e.Session.Addr)
	e.Session.Quit = true
	e.Backend.Shutdown()
	select {
	case <-e.Serving.Done():
	case <-e.Session.Ctx.Done():
	}
}

// monitor does not reply to a client that is already monitoring, as in Redis.
func (e Env) monitor(w *wire.Writer, _ [][]byte) {
	switch {
	case e.Session.Executing:
		w.Error("ERR MONITOR isn't allowed for DENY BLOCKING client")
	case !e.Session.Shared.Monitoring.Load():
		e.Events.StartMonitor(e.Session, e.Client)
		w.Simple("OK")
	}
}
