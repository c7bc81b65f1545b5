// Package checks decides whether a command may run now. The checks come in Redis's order, because clients and Redis's
// own tests see which one fails first: existence, arity, authentication, MULTI, permissions, routing, memory, role,
// subscriptions, loading and slow scripts. Nothing here waits.
//
// Any goroutine may use a Checker, for a session that it owns.
package checks

import (
	"cmp"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/routing"
)

// Backend is the Raft node. resp.Backend describes the methods.
type Backend interface {
	Leading() bool
	Level() uint32
	OutOfMemory() bool
}

// Checker holds what the checks consult. All fields are required, and never change.
type Checker struct {
	Backend  Backend
	Settings *config.Config
	Users    *users.Registry
	Roles    *role.View
	Router   *routing.Router
	Scripts  *scripts.Node
	// Handles reports whether a command that has subcommands can be called without one.
	Handles func(spec *command.Spec) bool
	// AwaitsRestore is that of resp.Options, and the only field that may be nil.
	AwaitsRestore func() bool
}

// Check returns the error of the first check that fails, or "" if all pass. spec is nil for an unknown command, and
// protocol is the one that the client speaks.
func (k *Checker) Check(
	s *session.Session, protocol int, spec *command.Spec, args [][]byte,
) (route routing.Route, errText string) {
	var loading string
	roles := k.Roles.For(s)
	switch {
	case spec == nil:
		return route, command.ErrUnknownCommand(args)
	case len(spec.Subcommands) > 0 && len(args) >= 2:
		return route, command.ErrUnknownSubcommand(spec, args[1])
	case !spec.ArityOK(len(args)), len(spec.Subcommands) > 0 && !k.Handles(spec):
		return route, command.ErrWrongArgs(spec)
	case k.lacksLevel(spec):
		// A node that has not applied its log yet does not know the cluster's level. The command then meets the checks
		// that an older one would meet. The level is read again, because loading may have ended just now.
		if loading = k.Roles.CheckLoading(); loading == "" && k.lacksLevel(spec) {
			return route, errLevel(spec)
		}
	case spec.Is(command.Admin) && spec.Name == "debug" && !k.debugAllowed(s):
		return route, errDebugOff
	}
	asGuest := s.Guest(k.Settings) && s.GuestMay(spec, args)
	if !k.Users.LoggedIn(s) && !asGuest {
		if text := k.Users.CheckAuthenticated(s, spec); text != "" {
			return route, text
		}
	}
	if s.Txn.Open && spec.Is(command.NoMulti) {
		return route, "ERR Command not allowed inside a transaction"
	}
	if s.Rights != nil && !asGuest {
		if text := k.Users.Check(s, spec, args); text != "" {
			return route, text
		}
	}
	if k.Roles.Witness && refusedByWitness(s, spec) {
		return route, errWitness
	}
	if k.AwaitsRestore != nil && k.AwaitsRestore() && refusedBeforeRestore(s, spec) {
		return route, errAwaitsRestore
	}
	if route, errText = k.Router.Check(s, spec, args); errText != "" {
		return route, errText
	}
	if mayWrite(spec) {
		s.NoteWrite()
		if roles.HoldsWrites() {
			return route, role.ErrNoLeader
		}
	}
	if k.needsMemory(s, spec) && k.Backend.OutOfMemory() {
		return route, command.ErrOOM
	}
	if spec.Is(command.Write) {
		if text := roles.CheckWrite(); text != "" {
			return route, text
		}
	}
	if s.SubscribedInRESP2(protocol) && !allowedWhileSubscribed[spec.Name] {
		return route, "ERR Can't execute '" + spec.Name +
			"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
	}
	if spec.InFSM() && !spec.Is(command.Write) {
		if text := k.checkRead(roles, spec); text != "" {
			return route, text
		}
	}
	if s.Shared.Monitoring.Load() && spec.Is(command.Write|command.ReadOnly|command.MayReplicate) {
		return route, "ERR Replica can't interact with the keyspace" // Redis treats monitors as replicas.
	}
	if k.Scripts.Busy() && !allowedWhileBusy(spec, args) {
		return route, k.Scripts.BusyText()
	}
	return route, loading
}

func (k *Checker) lacksLevel(spec *command.Spec) bool {
	return spec.Level > 0 && spec.Level > k.Backend.Level()
}

func allowedWhileBusy(spec *command.Spec, args [][]byte) bool {
	return spec.Is(command.AllowBusy) && (spec.Name != "shutdown" || command.HasWord(args[1:], "nosave"))
}

const errDebugOff = "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can " +
	"run it from a local connection, otherwise you need to set this option in the configuration file, and then " +
	"restart the server."

func (k *Checker) debugAllowed(s *session.Session) bool {
	allowed := k.Settings.String("enable-debug-command")
	return allowed == "yes" || allowed == "local" && s.Local()
}

// checkRead returns the reason why this node's data cannot be read now, or "".
func (k *Checker) checkRead(roles *role.View, spec *command.Spec) string {
	switch {
	case !spec.Is(command.Stale):
		return roles.CheckStale()
	case !spec.Is(command.Loading) && !k.Backend.Leading():
		return roles.CheckLoading()
	}
	return ""
}

// errLevel refuses a command during a rolling upgrade, while some nodes cannot execute it yet.
func errLevel(spec *command.Spec) string {
	return "ERR " + strings.ToUpper(spec.Name) + " works once every node of the cluster is upgraded"
}

const errWitness = "CLUSTERDOWN this node is a witness: it votes and serves no clients"

// refusedByWitness reports whether a command concerns data or messages, or could make a client take a witness for a
// replica.
func refusedByWitness(s *session.Session, spec *command.Spec) bool {
	return spec.InFSM() || (spec.Is(command.PubSub) || spec.Name == "role") && !s.Sentinel() ||
		cmp.Or(spec.Parent, spec).Name == "cluster"
}

// allowedWhileSubscribed are the commands that a subscriber may send in RESP2, where replies and pushes cannot be told
// apart.
var allowedWhileSubscribed = map[string]bool{
	"subscribe": true, "unsubscribe": true, "psubscribe": true, "punsubscribe": true, "ssubscribe": true,
	"sunsubscribe": true, "ping": true, "quit": true, "reset": true,
}

// needsMemory reports whether a command is refused above maxmemory. As in Redis 8, a transaction may still read and
// delete.
func (k *Checker) needsMemory(s *session.Session, spec *command.Spec) bool {
	switch {
	case s.Txn.Open && spec.Name == "exec":
		return s.Txn.Has(command.DenyOOM)
	case s.Txn.Open && spec.RunsScript():
		return false // The state machine refuses the whole transaction if its script cannot start.
	}
	return spec.Is(command.DenyOOM)
}

// mayWrite reports whether a command may end in a proposal.
func mayWrite(spec *command.Spec) bool {
	return spec.Is(command.Write) || spec.MayLog() || spec.Name == "exec"
}
