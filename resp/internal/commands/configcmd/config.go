// Package configcmd is CONFIG. It reads and changes the settings of this node, and those that the cluster keeps in its
// log (ADR 93). The standalone port has a notify-keyspace-events of its own for the whole cluster (ADR 58).
package configcmd

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session  *session.Session
	Client   Client
	Config   *config.Config
	Log      *slog.Logger
	Backend  Backend
	Keeper   Keeper
	Stats    interface{ ResetStats() }
	Keyspace *events.Keyspace
	Users    *users.Registry
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	Sharded() bool
	Loading() bool
	Leading() bool
	MemoryInfo() info.Dataset
	Level() uint32
	NodeInfo() info.Node
	Propose(ps ...*command.Proposal)
}

// Keeper is the part of resp.Backend that knows the settings in the node's log and in its files.
type Keeper interface {
	// KeptSettings is that of fsm.Machine. It must be cheap.
	KeptSettings() *keptsettings.State
	// SettingsUndecided reports whether the node has restarted, and has not applied the kept settings again yet.
	SettingsUndecided() bool
	WaitingEdits() []string
	// OwnSettingsChanged must follow a CONFIG SET that changes this node.
	OwnSettingsChanged()
	AwaitEviction()
	RewriteKept(ctx context.Context, portEvents *string) error
	// ReviewConfig returns a config.Review as JSON. It reads files, and so may block.
	ReviewConfig() ([]byte, error)
}

// Client is the caller's connection.
type Client interface {
	Propose(p *command.Proposal)
	// Failure returns the error reply of the client's port for a proposal that has failed.
	Failure(text string) string
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Spec: commands.Container("server", "config", "2.0.0", "Reads and changes settings."),
	Subs: []commands.Entry[Env]{
		commands.Server("config|get parameter(parameter)...", -3, commands.AdminAnyTime, "2.0.0", Env.get,
			"Returns settings and their values.").WithComplexity("O(N) where N is the number of settings").
			As(effect.Query),
		commands.Help[Env]("server", "config", "5.0.0"),
		commands.Server("config|resetstat", 2, commands.AdminAnyTime, "2.0.0", Env.resetStat,
			"Sets INFO's counters to zero.").As(effect.Operation),
		commands.Server("config|rewrite", 2, commands.AdminAnyTime, "2.8.0", Env.rewrite,
			"Writes the settings in use into the configuration file.").As(effect.Operation),
		commands.Server("config|set (parameter value)...", -4, commands.AdminAnyTime, "2.0.0", Env.set,
			"Changes settings atomically.").WithComplexity("O(N) where N is the number of settings").
			WithTips("request_policy:all_nodes", "response_policy:all_succeeded").As(effect.Operation),
	},
}}

// shardSettings are the values that are in effect on a shard, whatever the configuration says.
var shardSettings = map[string]string{"cluster-enabled": "yes", "cluster-require-full-coverage": "no"}

func (e Env) get(w *wire.Writer, args [][]byte) {
	patterns := commands.Strings(args[2:])
	pairs := e.Config.Get(patterns...)
	if e.keepsAny() && slices.ContainsFunc(pairs, isOfLog) {
		e.Users.Barrier.Wait(e.Session.Ctx) // Another node may have acknowledged a change.
		pairs = e.Config.Get(patterns...)
		showKept(pairs, e.Keeper.KeptSettings())
	}
	for i, p := range pairs {
		if value, ok := shardSettings[strings.ToLower(p[0])]; ok && e.Backend.Sharded() {
			pairs[i][1] = value
		}
		if strings.EqualFold(p[0], "appendonly") {
			pairs[i][1] = e.appendOnly()
		}
		if isPassword(p) {
			pairs[i][1] = e.showPassword(p[1])
		}
		if isKeyspace(p) {
			e.Users.CatchUp(e.Session)
			pairs[i][1] = KeyspaceInEffect(e.Keyspace, e.Config)
		}
	}
	if command.HasWord(args[2:], config.ClusterEventsName) {
		e.Users.CatchUp(e.Session)
		if letters, set := e.Keyspace.OfCluster(); set {
			pairs = append(pairs, [2]string{config.ClusterEventsName, letters})
		}
	}
	if command.HasWord(args[2:], keptsettings.ViewName) {
		pairs = append(pairs, [2]string{keptsettings.ViewName, e.view()})
	}
	if command.HasWord(args[2:], config.ReviewName) {
		review, err := e.Keeper.ReviewConfig()
		if err != nil {
			w.Error("ERR " + err.Error())
			return
		}
		pairs = append(pairs, [2]string{config.ReviewName, string(review)})
	}
	w.StringMap(pairs)
}

// appendOnly agrees with aof_enabled of INFO, whatever the configuration says. Services read it to learn whether their
// writes are kept.
func (e Env) appendOnly() string {
	if e.Backend.NodeInfo().SyncsEveryWrite() {
		return "yes"
	}
	return "no"
}

func (e Env) set(w *wire.Writer, args [][]byte) {
	if len(args)%2 != 0 {
		w.Error(command.ErrSyntax)
		return
	}
	pairs := make([][2]string, 0, (len(args)-2)/2)
	for i := 2; i < len(args); i += 2 {
		pairs = append(pairs, [2]string{string(args[i]), string(args[i+1])})
	}
	if errText := e.checkFieldEvents(pairs); errText != "" {
		w.Error(errText)
		return
	}
	if err := e.checkCacheRule(pairs); err != nil {
		w.Error(errorText(err))
		return
	}
	commands.ReplyOK(w, e.setPairs(w, pairs))
}

// checkCacheRule refuses a rule with a doubtful word. The rule that the cluster keeps may be repeated, because the
// status advises that in order to cancel an edit.
func (e Env) checkCacheRule(pairs [][2]string) error {
	i := slices.IndexFunc(pairs, func(pair [2]string) bool { return strings.EqualFold(pair[0], keptsettings.EvictKeys) })
	if i < 0 {
		return nil
	}
	values, _, err := e.Config.Split(pairs[i:i+1], e.Session.Local())
	if err != nil {
		return err
	}
	rule, kept := values[keptsettings.EvictKeys].Text, e.Keeper.KeptSettings()
	doubts := e.Config.DoubtsOf(rule)
	if len(doubts) == 0 || kept != nil && kept.Values[keptsettings.EvictKeys].Text == rule {
		return nil
	}
	return config.ConflictError(strings.Join(doubts, "; "))
}

func (e Env) setPairs(w *wire.Writer, pairs [][2]string) (errText string) {
	if len(pairs) == 1 && strings.EqualFold(pairs[0][0], config.ClusterEventsName) {
		return e.setWithCluster([][2]string{{events.KeyspaceSetting, pairs[0][1]}}, 0)
	}
	if len(pairs) == 1 && strings.EqualFold(pairs[0][0], config.ClusterPasswordName) {
		return e.setPasswordByHash(w, pairs[0][1])
	}
	if slices.ContainsFunc(pairs, isOfLog) && e.keepsAnyNow() {
		if errText = e.setKept(w, pairs); errText != errNotKept {
			return errText
		}
	}
	if err := e.checkOwnPassword(pairs); err != nil {
		return errorText(err)
	}
	if i := e.clusterPair(pairs); i >= 0 {
		return e.setWithCluster(pairs, i)
	}
	return e.setOwn(pairs)
}

// setOwn changes settings of this node.
func (e Env) setOwn(pairs [][2]string) (errText string) {
	if slices.ContainsFunc(pairs, isPassword) {
		e.Users.PrepareOwnPassword(e.Session)
	}
	if err := e.Config.Set(pairs, e.Session.Local()); err != nil {
		return errorText(err)
	}
	e.Keeper.OwnSettingsChanged()
	if slices.ContainsFunc(pairs, isKeyspace) {
		e.Keyspace.UseOwn()
	}
	for _, p := range pairs {
		s, _ := config.Lookup(p[0]) // The client may have written the name in any case.
		e.Log.Info("setting changed", "name", s.Name, "value", e.Config.LogText(s.Name), "client", e.Session.Addr)
		if s.NoEffect != "" {
			e.Log.Warn("the setting has no effect", "name", s.Name, "reason", s.NoEffect)
		}
	}
	return ""
}

func errorText(err error) string {
	if se, ok := errors.AsType[*config.SetError](err); ok {
		return se.Text
	}
	return "ERR CONFIG SET failed - " + err.Error()
}

func (e Env) rewrite(w *wire.Writer, _ [][]byte) {
	if err := e.rewriteFile(); err != nil {
		e.Log.Warn("CONFIG REWRITE failed", "err", err)
		w.Error(err.Error())
		return
	}
	e.Log.Info("configuration file rewritten", "file", e.Config.File())
	w.Simple("OK")
}

func (e Env) rewriteFile() error {
	if e.keepsAnyNow() {
		e.Users.Barrier.Wait(e.Session.Ctx)
		return e.Keeper.RewriteKept(e.Session.Ctx, e.portEvents())
	}
	if err := e.adoptKeyspace(); err != nil {
		return err
	}
	return e.Config.Rewrite()
}

func (e Env) resetStat(w *wire.Writer, _ [][]byte) {
	e.Stats.ResetStats()
	w.Simple("OK")
}
