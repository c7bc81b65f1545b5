package shard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/allshards"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/definitions"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/transport"
)

// The users and the password have one order of changes, which is that of the first shard's log (docs/adr/0026). Each
// other shard copies the result: at once when the first shard tells it to, and otherwise within a second.
//
// A shard begins to follow only at a moment when it has the same users and password anyway. Shards of an upgraded
// cluster may differ, and neither must overwrite the other. A recovery of the first shard may lose changes, so it ends
// the following until the two are equal again.

// accessVersion names a state of a shard's users and password.
type accessVersion struct {
	// Generation is the cluster id of the shard, which a recovery changes.
	Generation string `json:"generation"`
	Users      uint64 `json:"users"`
	Password   uint64 `json:"password"`
}

// access is a shard's users and password.
type access struct {
	Version accessVersion `json:"version"`
	// Settled is set if the log has both, so that no node goes by its own. The other fields are empty without it, and if
	// the request has named this version.
	Settled  bool                `json:"settled,omitempty"`
	Users    map[string][]string `json:"users,omitempty"`
	Lines    []string            `json:"lines,omitempty"`
	Password keptsettings.Value  `json:"password,omitzero"`
	Access   keptsettings.Access `json:"access,omitzero"`
}

// accessSync is a leader's part in the copying.
type accessSync struct {
	// turn has an element from reading the first shard's users until they are applied, so that older ones never replace
	// newer ones. It guards compared, the last versions of the first shard and this one that needed no change.
	turn     chan struct{}
	compared [2]accessVersion
}

// accessChange is the result of a change at the first shard.
type accessChange struct {
	Refusal  []byte             `json:"refusal,omitempty"`
	Position callnotes.Position `json:"position,omitzero"`
}

// firstShard returns "" in a cluster without other shards.
func (m *Manager) firstShard() string {
	if table := m.RoutingTable(); table != nil && m.machine.Slots() != nil && len(m.otherShards()) > 0 {
		return allshards.First(table)
	}
	return ""
}

func (m *Manager) otherShards() (shards []string) {
	if s := m.machine.Slots(); s != nil && !s.Removed {
		for _, shard := range slices.Sorted(maps.Keys(s.Peers)) {
			if !s.Peers[shard].Removed {
				shards = append(shards, shard)
			}
		}
	}
	return shards
}

// readAccess leaves out the content if the caller has it.
func (m *Manager) readAccess(known accessVersion) (a access) {
	state, users := m.machine.KeptSettings(), m.machine.AppliedUsers()
	for ; state != m.machine.KeptSettings(); users = m.machine.AppliedUsers() { // One entry may change both.
		state = m.machine.KeptSettings()
	}
	password, hasPassword := state.Kept(keptsettings.Password)
	seed, hasSeed := state.Kept(keptsettings.Users)
	a.Version.Generation = m.node.ClusterID()
	a.Settled = hasPassword && (!users.Untouched() || hasSeed && seed.Text == "")
	if !a.Settled {
		return a
	}
	a.Version.Users, a.Version.Password = users.Changed, state.Access.Index
	if a.Version == known {
		return a
	}
	a.Users, a.Password, a.Access = users.Rules(), password, state.Access
	if m.cfg.Users != nil {
		a.Lines = m.cfg.Users()
	}
	return a
}

func (m *Manager) handleAccess(_ context.Context, r request[accessVersion]) (access, error) {
	return m.readAccess(r.Body), nil
}

// SyncAccess makes this shard's users and password equal to those of the first shard, if it follows that one. It begins
// to follow if they are equal already. Only the leader may call it.
func (m *Manager) SyncAccess(ctx context.Context) error {
	state, first := m.machine.KeptSettings(), m.firstShard()
	if state == nil || !state.Always {
		return nil
	}
	if first == "" || first == m.node.ShardID() {
		if m.machine.Slots() != nil && m.RoutingTable() == nil { // The node does not know the other shards yet.
			return nil
		}
		return m.stopFollowing(state)
	}
	select {
	case m.access.turn <- struct{}{}:
		defer func() { <-m.access.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	_, termEnded, _ := m.node.LeaderTerm()
	ours, known := m.readAccess(m.access.compared[1]), m.access.compared[0]
	if ours.Version != m.access.compared[1] {
		known = accessVersion{}
	}
	var theirs access
	if err := m.ask(ctx, shardRequest{first, methodAccess, known, &theirs}); transport.IsUnknownMethod(err) {
		return nil // The first shard is still being upgraded.
	} else if err != nil {
		return err
	}
	select {
	case <-termEnded: // Another leader may have copied newer users meanwhile.
		return transient{errNoLeader}
	default:
	}
	if theirs.Settled && theirs.Users == nil {
		return nil
	}
	return m.follow(first, theirs)
}

// follow needs the turn.
func (m *Manager) follow(first string, theirs access) error {
	state, ours := m.machine.KeptSettings(), m.readAccess(accessVersion{})
	mayBegin := ours.Settled && maps.Equal(definitions.ParseUsers(ours.Lines), definitions.ParseUsers(theirs.Lines))
	if !theirs.Settled || state.Access.Follows != theirs.Version.Generation && !mayBegin {
		m.access.compared = [2]accessVersion{theirs.Version, ours.Version}
		if state.Access.Follows == theirs.Version.Generation { // The first shard's configured users are about to be logged.
			return nil
		}
		return m.stopFollowing(state)
	}
	want, err := acl.FromRules(theirs.Users)
	if err != nil {
		return err
	}
	theirs.Access.Follows = theirs.Version.Generation
	calls := [][][]byte{keptsettings.Change{
		Op: keptsettings.OpCopy, Values: keptsettings.Values{keptsettings.Password: theirs.Password}, Access: theirs.Access, By: first,
	}.Call()}
	have := m.machine.AppliedUsers()
	differing := slices.Concat(differingUsers(theirs.Users, have.Rules()), differingUsers(have.Rules(), theirs.Users))
	slices.Sort(differing)
	calls = append(calls, want.CallsFor(slices.Compact(differing), have)...)
	if len(calls) > 1 || !isCopy(state, theirs) {
		if err := m.logAccess(calls).err(); err != nil {
			return err
		}
	}
	m.access.compared = [2]accessVersion{theirs.Version, m.readAccess(accessVersion{}).Version}
	return nil
}

func differingUsers(these, others map[string][]string) (names []string) {
	for name, rules := range these {
		if !slices.Equal(rules, others[name]) {
			names = append(names, name)
		}
	}
	return names
}

// isCopy reports whether a state follows the first shard, and has its password and its last retired ones.
func isCopy(state *keptsettings.State, theirs access) bool {
	hasLast := func(own, list []string) bool { return len(list) == 0 || slices.Contains(own, list[len(list)-1]) }
	return state.Access.Follows == theirs.Version.Generation && state.Values[keptsettings.Password] == theirs.Password &&
		state.Access.Sets == theirs.Access.Sets &&
		hasLast(state.Access.Retired, theirs.Access.Retired) && hasLast(state.Access.RetiredOthers, theirs.Access.RetiredOthers)
}

func (m *Manager) stopFollowing(state *keptsettings.State) error {
	if state.Access.Follows == "" {
		return nil
	}
	return m.logAccess([][][]byte{keptsettings.Change{Op: keptsettings.OpCopy}.Call()}).err()
}

// logged is the outcome of logAccess.
type logged struct {
	accessChange
	failure error
}

func (l logged) err() error {
	if len(l.Refusal) > 0 {
		return errors.New(string(l.Refusal))
	}
	return l.failure
}

func (m *Manager) logAccess(calls [][][]byte) (l logged) {
	txn := make([]command.Call, len(calls))
	for i, args := range calls {
		if len(args) < 2 || !slices.Contains([]string{acl.CallSet, acl.CallDelete, keptsettings.Call}, string(args[0])) {
			return logged{failure: errInvalidChange}
		}
		txn[i].Args = args
	}
	reply := &errorReply{Reply: command.Discard}
	p := command.NewProposal(reply)
	p.AddTxn(nil, txn)
	m.node.Propose(p)
	<-p.Done
	if p.Outcome != command.Applied {
		return logged{failure: transient{p.Err}}
	}
	l.Refusal = []byte(reply.text)
	l.Position = callnotes.Position{Shard: m.node.ShardID(), Index: p.Index, Unit: p.UnitsBefore + 1}
	return l
}

// handleFollow returns whether this shard follows the first.
func (m *Manager) handleFollow(ctx context.Context, _ request[struct{}]) (bool, error) {
	err := m.SyncAccess(ctx)
	state := m.machine.KeptSettings()
	return state != nil && state.Access.Follows != "", err
}

// handleChangeAccess logs a change at the first shard, and has the others copy it. A shard that has just been added
// can begin to follow only before the change.
func (m *Manager) handleChangeAccess(ctx context.Context, r request[[][][]byte]) (accessChange, error) {
	if m.firstShard() != m.node.ShardID() {
		return accessChange{Refusal: []byte("TRYAGAIN nothing was changed: the shards do not agree yet on the first one")}, nil
	}
	m.tellShards(ctx, false)
	l := m.logAccess(r.Body)
	if l.failure != nil || len(l.Refusal) > 0 {
		return l.accessChange, l.failure
	}
	if err := m.tellShards(ctx, true); err != nil {
		l.Refusal = fmt.Appendf(nil, "UNKNOWN some shards get the change only once they answer again: %v", err)
	}
	return l.accessChange, nil
}

// tellShards has each other shard call SyncAccess. With insist it rides out an election there.
func (m *Manager) tellShards(ctx context.Context, insist bool) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	shards := m.otherShards()
	errs := make([]error, len(shards))
	var wg sync.WaitGroup
	for i, shard := range shards {
		try := func() error { return m.askToFollow(ctx, shard, new(bool)) }
		wg.Go(func() {
			if !insist {
				_ = try()
			} else if err := m.retry(ctx, try); err != nil {
				errs[i] = fmt.Errorf("shard %.8s: %w", shard, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// askToFollow takes a shard of 1.2.0, which does not know the request, for one that does not follow.
func (m *Manager) askToFollow(ctx context.Context, shard string, follows *bool) error {
	if err := m.ask(ctx, shardRequest{shard, methodFollow, nil, follows}); !transport.IsUnknownMethod(err) {
		return err
	}
	return nil
}

// ChangeAccess applies calls of package acl, or a change of the password, in all shards that have the same users. It
// does nothing, and handled is false, if this shard keeps its users by itself. refusal is an error reply.
func (m *Manager) ChangeAccess(ctx context.Context, calls [][][]byte) (handled bool, refusal string, at callnotes.Position) {
	state, first := m.machine.KeptSettings(), m.firstShard()
	if state == nil || !state.Always || first == "" {
		return false, "", at
	}
	follows := first == m.node.ShardID() || state.Access.Follows != ""
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if !follows { // The shard may have been added a moment ago.
		_ = m.ask(limited, shardRequest{m.node.ShardID(), methodFollow, nil, &follows})
	}
	if !follows {
		return false, "", at
	}
	// This tells a missing leader from a lost answer.
	probe := shardRequest{first, methodIndexes, allshards.Call{}, nil}
	if err := m.retry(limited, func() error { return m.ask(limited, probe) }); err != nil {
		return true, fmt.Sprintf("TRYAGAIN nothing was changed: shard %.8s, which orders the changes of users: %v", first, err), at
	}
	var result accessChange
	// The change may end the caller's connection, and with that ctx, before all shards have it. The request has a timeout.
	if err := m.ask(context.WithoutCancel(ctx), shardRequest{first, methodChangeAccess, calls, &result}); err != nil {
		return true, fmt.Sprintf("UNKNOWN the change may have reached shard %.8s: %v", first, err), at
	}
	return true, string(result.Refusal), result.Position
}

// PassPassword gives the first shard a password to which some nodes of this one were edited.
func (m *Manager) PassPassword(ctx context.Context, hash keptsettings.Value, nodes string) error {
	change := keptsettings.Change{Op: keptsettings.OpPass, Values: keptsettings.Values{keptsettings.Password: hash}, By: nodes}
	if _, refusal, _ := m.ChangeAccess(ctx, [][][]byte{change.Call()}); refusal != "" {
		return errors.New(refusal)
	}
	return nil
}

// AgreedElsewhere returns, by shard, the settings on which all members of each other shard agree.
func (m *Manager) AgreedElsewhere(ctx context.Context) (map[string]keptsettings.Values, error) {
	all := map[string]keptsettings.Values{}
	for _, shard := range m.otherShards() {
		var values keptsettings.Values
		if err := m.ask(ctx, shardRequest{shard, methodAgreed, nil, &values}); err != nil {
			return nil, fmt.Errorf("shard %.8s: %w", shard, err)
		}
		all[shard] = values
	}
	return all, nil
}

func (m *Manager) handleAgreed(context.Context, request[struct{}]) (keptsettings.Values, error) {
	if state := m.machine.KeptSettings(); state != nil && state.Always {
		return state.Agreed(m.machine.SettingsContext()), nil
	}
	return nil, nil
}
