package settingsync

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// applyEdits is left to the leader, because only the leader is sure to know the voters.
func (s *Syncer) applyEdits(ctx context.Context) error {
	state := s.state.Load()
	if !state.HasEdits() {
		return nil
	}
	voters := s.cfg.Node.Voters()
	if len(state.Due(voters, s.cfg.Node.SettingsContext())) == 0 {
		return nil
	}
	index, err := s.propose(ctx, keptsettings.Change{Op: keptsettings.OpEdit, Voters: voters})
	after := s.state.Load()
	if err != nil || after == nil {
		return err
	}
	for _, name := range keptsettings.All {
		if origin := after.Origins[name]; origin.Op == keptsettings.OpEdit && origin != state.Origins[name] {
			s.cfg.Node.AuditEdit(name, show(name, after.Values[name]), origin.By, index)
		}
	}
	return nil
}

// agree lets the cluster keep the values that all members of all shards use. It never takes the leader's alone, because
// after a rolling upgrade the leader is usually a former replica.
func (s *Syncer) agree(ctx context.Context) error {
	var disagreements []string
	defer func() { s.disagreements.Store(&disagreements) }()
	state := s.state.Load()
	if state == nil || !state.Always || len(state.Values) == len(keptsettings.All) {
		return nil
	}
	at := s.cfg.Node.SettingsContext()
	agreed := state.Agreed(at)
	maps.DeleteFunc(agreed, func(name string, _ keptsettings.Value) bool { _, kept := state.Values[name]; return kept })
	if len(agreed) == 0 {
		return nil
	}
	others, err := s.cfg.Shards.AgreedElsewhere(ctx)
	if err != nil {
		return err
	}
	hasUsers := !s.cfg.Node.AppliedUsers().Untouched()
	for _, name := range slices.Sorted(maps.Keys(agreed)) {
		if name == keptsettings.Password && at.ByACL || name == keptsettings.Users && hasUsers { // The log has these already.
			continue
		}
		for _, shard := range slices.Sorted(maps.Keys(others)) {
			if theirs, agrees := others[shard][name]; !agrees || !theirs.Same(agreed[name]) {
				if agrees { // Otherwise that shard names its own nodes.
					disagreements = append(disagreements, describeDisagreement(name, agreed[name], shard, theirs))
				}
				delete(agreed, name)
				break
			}
		}
	}
	after := maps.Clone(agreed)
	maps.Copy(after, state.Values)
	if after.Conflict() != "" {
		delete(agreed, keptsettings.Policy)
		delete(agreed, keptsettings.EvictKeys)
	}
	if len(agreed) > 0 {
		_, err = s.propose(ctx, keptsettings.Change{Op: keptsettings.OpAgree, Values: agreed})
	}
	return err
}

// syncShards copies the users and the password of the first shard, and gives that shard an edit of the password.
func (s *Syncer) syncShards(ctx context.Context) error {
	if state := s.state.Load(); state == nil || !state.Always {
		return nil
	}
	if err := s.cfg.Shards.SyncAccess(ctx); err != nil {
		return fmt.Errorf("copy the users of the first shard: %w", err)
	}
	state := s.state.Load()
	if state.Access.Follows == "" || !state.HasEdits() {
		return nil
	}
	at := s.cfg.Node.SettingsContext()
	ripe, _ := state.Ripe(s.cfg.Node.Voters(), at)
	if i := slices.IndexFunc(ripe, func(e keptsettings.Edit) bool { return e.Name == keptsettings.Password }); i >= 0 {
		return s.cfg.Shards.PassPassword(ctx, ripe[i].Value, ripe[i].Nodes(at.Members))
	}
	return nil
}
