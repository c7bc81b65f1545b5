// Package users is a node's view of the cluster's users (ADR 26). It follows the replicated users, proposes changes to
// them, logs clients in, and checks their permissions.
//
// Any goroutine may use a Registry, for a session that it owns.
package users

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/catchup"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/rename"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Backend is the replicated log. resp.Backend describes the methods.
type Backend interface {
	Leading() bool
	Loading() bool
	Level() uint32
	AppliedIndex() uint64
	ConfirmFollowerRead(ctx context.Context) error
	LinkUp() (up bool, ago time.Duration)
	Propose(p ...*command.Proposal)
	Relay(ctx context.Context, p *command.Proposal)
	FeedDenial(user *acl.Permissions, c *command.Call) acl.Denial
}

// Config configures a Registry. Seed, OnFile, Renames, Now and Cluster may be nil.
type Config struct {
	Backend       Backend
	Barrier       *catchup.Barrier
	Settings      *config.Config
	Table         *command.Table
	Renames       *rename.Map
	EntryBytesMax int
	Logger        *slog.Logger
	Now           func() time.Time
	// Seed holds the users from this node's configuration. They apply until the log has users.
	Seed *acl.Users
	// OnFile gets the users of the ACL file after ACL LOAD and ACL SAVE.
	OnFile  func(*acl.Users)
	Cluster Cluster
}

// Cluster is what lies beyond the node's own log. A server that stands alone has none.
type Cluster interface {
	// OthersMayHavePassword reports whether another member has a requirepass of its own, or cannot be asked.
	OthersMayHavePassword(ctx context.Context) bool
	// AwaitsShards reports whether the node's shard has just started, and has yet to hear of changes in the others.
	AwaitsShards() bool
	// VisibleIndex returns, on the leader, the highest index that any member can have applied.
	VisibleIndex() uint64
	// AwaitLeader returns nil once the leader, which may be this node, has applied an index.
	AwaitLeader(ctx context.Context, index uint64) error
	// ChangeInAllShards applies calls in the shards that have the same users. If there are no such shards it does
	// nothing, and handled is false.
	ChangeInAllShards(ctx context.Context, calls [][][]byte) (handled bool, errText string, at callnotes.Position)
}

// Registry holds the users that are in effect on a node.
type Registry struct {
	Commands *acl.Commands
	Log      auth.Log // ACL LOG
	// Barrier brings the users up to date for the standalone port.
	Barrier *catchup.Barrier
	// OnFile is Config.OnFile, and never nil.
	OnFile func(*acl.Users)

	backend       Backend
	cfg           *config.Config
	table         *command.Table
	renames       *rename.Map
	entryBytesMax int
	logger        *slog.Logger
	now           func() time.Time
	seed          *acl.Users
	seedDigest    string
	cluster       Cluster

	// updating orders the stores of current, and guards what that is made of.
	updating sync.Mutex
	logged   *acl.Users
	kept     auth.Kept
	current  atomic.Pointer[auth.Accounts] // checked for every command
	logins   logins
	// changed signals Watch that current has changed. Its capacity is 1.
	changed   chan struct{}
	seeding   chan struct{} // has an element during logSeed, which waits for the log
	enforcing sync.Mutex    // serializes Enforce
	throttle  auth.Throttle
	ledger    *auth.Ledger
}

// New returns a Registry with the seed, or else with the default user alone.
func New(c Config) *Registry {
	r := &Registry{
		Commands: acl.NewCommands(c.Table), OnFile: c.OnFile, backend: c.Backend, cfg: c.Settings, table: c.Table,
		renames: c.Renames, entryBytesMax: c.EntryBytesMax, logger: c.Logger, now: c.Now, seed: c.Seed,
		Barrier: c.Barrier, changed: make(chan struct{}, 1), seedDigest: c.Seed.Digest(), cluster: c.Cluster,
	}
	if r.now == nil {
		r.now = time.Now
	}
	r.ledger = auth.NewLedger(r.now())
	r.logins.pending, r.seeding = make(chan struct{}, 1), make(chan struct{}, 1)
	if r.OnFile == nil {
		r.OnFile = func(*acl.Users) {}
	}
	r.Update(acl.NewUsers())
	return r
}

// Accounts returns the current users. The result never changes.
func (r *Registry) Accounts() *auth.Accounts { return r.current.Load() }

// Update installs the replicated users. It runs on the goroutine that applies the log.
func (r *Registry) Update(users *acl.Users) { r.update(func() { r.logged = users }) }

// UpdateKept installs what the node knows of the cluster's password. It may run on that goroutine too.
func (r *Registry) UpdateKept(kept auth.Kept) { r.update(func() { r.kept = kept }) }

// UpdateOwn must follow a change of the node's requirepass.
func (r *Registry) UpdateOwn() { r.update(func() {}) }

func (r *Registry) update(change func()) {
	r.updating.Lock()
	defer r.updating.Unlock()
	change()
	users := r.logged
	if users.Untouched() && r.seed != nil {
		users = r.seed
	}
	r.current.Store(auth.NewAccounts(users, r.kept, r.cfg.String("requirepass"), r.Commands, r.current.Load()))
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// State returns the settings in the log, which may be nil.
func (r *Registry) State() *keptsettings.State {
	r.updating.Lock()
	defer r.updating.Unlock()
	return r.kept.State
}

// Default returns the default user, with the passwords that this node accepts.
func (r *Registry) Default() *acl.User { return r.current.Load().ByName[acl.DefaultName].User }

// AcceptsOwnPassword reports whether this node's requirepass is among the passwords of Default.
func (r *Registry) AcceptsOwnPassword() bool {
	return slices.Contains(r.Default().Passwords, acl.HashOrNone(r.cfg.String("requirepass")))
}

// Defaults returns the settings of this node that ACL rules depend on.
func (r *Registry) Defaults() acl.Defaults {
	return acl.Defaults{Channels: r.cfg.String("acl-pubsub-default") == "allchannels", Known: r.Commands.Known}
}

// Watch calls enforce after changes of the users, confirms logins, and seeds the users once it may. It runs until ctx
// ends.
func (r *Registry) Watch(ctx context.Context, enforce func()) {
	var wg sync.WaitGroup
	defer wg.Wait()
	r.logins.enforce.Store(&enforce)
	wg.Go(func() { r.confirmLogins(ctx) })
	wg.Go(func() { r.awaitSeeding(ctx) })
	for {
		select {
		case <-r.changed:
			enforce()
		case <-ctx.Done():
			return
		}
	}
}

// usersTimeout bounds the wait for the leader to change users.
const usersTimeout = 5 * time.Second

// Propose applies the calls atomically, and waits until both the leader and this node have applied them.
// errText says why the change failed or has an unknown outcome.
func (r *Registry) Propose(ctx context.Context, calls ...[][]byte) (errText string, at callnotes.Position) {
	return r.ProposeBy(ctx, func(p *command.Proposal) {
		if r.backend.Leading() {
			r.backend.Propose(p)
			return
		}
		ctx, cancel := context.WithTimeout(ctx, usersTimeout)
		defer cancel()
		r.backend.Relay(ctx, p)
	}, calls...)
}

// ProposeBy is Propose for a caller that has its own way to the log.
func (r *Registry) ProposeBy(
	ctx context.Context, submit func(*command.Proposal), calls ...[][]byte,
) (errText string, at callnotes.Position) {
	// The state machine would refuse only the one user, after ACL LOAD has removed it.
	loading := r.backend.Loading() // The node does not know the cluster's level yet.
	if text := levelError(r.backend.Level(), calls); text != "" {
		if loading {
			return role.ErrLoading, at
		}
		return text, at
	}
	v := wire.NewCapture()
	p := command.NewProposal(v)
	txn, size := make([]command.Call, len(calls)), 0
	for i, args := range calls {
		txn[i].Args = args
		size += writes.CallBytes(args)
	}
	if size > r.entryBytesMax {
		return "ERR the users do not fit in one log entry (raft-max-entry-bytes)", at
	}
	if r.cluster != nil {
		if handled, errText, at := r.cluster.ChangeInAllShards(ctx, calls); handled {
			r.Barrier.Wait(ctx)
			return errText, at
		}
	}
	p.AddTxn(nil, txn)
	submit(p)
	<-p.Done
	if p.Outcome != command.Applied {
		return writes.OutcomeText(p.Outcome, p.Err), at
	}
	return cmp.Or(v.Err, r.awaitLeader(ctx, p.Index)), audit.PositionOf(p, 1)
}

const errLeaderLags = "UNKNOWN the change is in the log, but the leader has not confirmed that it goes by the change yet"

// awaitLeader must precede the reply to a change, because the leader checks all writes against the users that it has
// applied, and a follower can be ahead of the leader.
func (r *Registry) awaitLeader(ctx context.Context, index uint64) (errText string) {
	// The change may end the caller's connection, and with that ctx.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), usersTimeout)
	defer cancel()
	if r.cluster != nil && r.cluster.AwaitLeader(ctx, index) != nil {
		return errLeaderLags
	}
	return ""
}

// levelError is acl.LevelError for the first of the calls that has one.
func levelError(level uint32, calls [][][]byte) string {
	for _, call := range calls {
		if string(call[0]) != acl.CallSet {
			continue
		}
		_, _, rules := acl.ReadSetCall(call)
		if text := acl.LevelError(level, rules); text != "" {
			return text
		}
	}
	return ""
}

// ErrLastAdmin refuses a change that Redis allows. Redis recovers by reading its ACL file at the next start, but here
// the change would be permanent.
const ErrLastAdmin = "ERR this would remove the last administrator: first create another user with all permissions, " +
	"for example with ACL SETUSER admin on >PASSWORD ~* &* +@all"

// IsAdministrator reports whether the user can log in and run ACL SETUSER.
func (r *Registry) IsAdministrator(u *acl.User) bool {
	entered := u.NoPass || u.NodePass || len(u.Passwords) > 0 || r.cfg.String("tls-auth-clients-user") != "off"
	call := [][]byte{[]byte("acl"), []byte("setuser"), []byte(u.Name)}
	return u.On && entered && r.Commands.Compile(u).Check(r.table.Lookup(call), call).Reason == acl.Allowed
}

// RemovesLastAdmin reports whether removing the named users would remove the last administrator.
func (r *Registry) RemovesLastAdmin(without ...string) bool {
	users := r.current.Load().Users
	one := func(name string) bool { u := users.Get(name); return u != nil && r.IsAdministrator(u) }
	without = slices.Sorted(slices.Values(without))
	return slices.ContainsFunc(without, one) && !slices.ContainsFunc(users.All(), func(u *acl.User) bool {
		_, removed := slices.BinarySearch(without, u.Name)
		return !removed && r.IsAdministrator(u)
	})
}

// Enforce ends the sessions of deleted users, and of subscribers that have lost access to one of their channels at a
// hub. It names each to end by its Subs.Client.
func (r *Registry) Enforce(sessions iter.Seq[*session.Session], end func(output.Receiver), hubs ...*pubsub.Hub) {
	r.enforcing.Lock()
	defer r.enforcing.Unlock()
	now := r.current.Load()
	suspects := map[output.Receiver]*acl.Permissions{}
	for s := range sessions {
		was := s.Shared.Who.User.Load()
		a := now.ByName[was.Name]
		switch {
		case r.CameTooLate(s) || a == nil || !auth.SameUser(was, a.User):
			end(s.Subs.Client)
		case a.User != was:
			s.Shared.Who.User.CompareAndSwap(was, a.User)
			if s.Subs.Any() && !a.Rights().Unrestricted() {
				suspects[s.Subs.Client] = a.Rights()
			}
		}
	}
	if len(suspects) == 0 {
		return
	}
	var unauthorized []output.Receiver
	for _, hub := range hubs {
		hub.Each(func(c output.Receiver, k pubsub.Kind, name string) {
			if rights := suspects[c]; rights != nil && !rights.AllowsChannel(name, k == pubsub.Pattern) {
				unauthorized = append(unauthorized, c)
				delete(suspects, c)
			}
		})
	}
	for _, c := range unauthorized {
		end(c)
	}
}

// Lines returns all users in the format of an ACL file.
func (r *Registry) Lines() (lines []string) {
	accounts := r.Accounts()
	for _, u := range accounts.Users.All() {
		lines = append(lines, "user "+r.RightsOf(accounts, u).Line(u.Resolved(accounts.RequirePass)))
	}
	return lines
}

// RightsOf returns the rights of one of accounts.Users. Those are compiled already, unless the node has restarted and
// logs clients in with later users than it has applied.
func (r *Registry) RightsOf(accounts *auth.Accounts, u *acl.User) *acl.Permissions {
	if accounts.Logins.Changed == accounts.Users.Changed {
		return accounts.ByName[u.Name].Rights()
	}
	return r.Commands.Compile(u)
}
