package server

import (
	"context"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/node/settingsync"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/auth"
)

// foundingSettings implements cluster.Directory.FoundingSettings.
func (s *server) foundingSettings() keptsettings.Values {
	if s.cfg.StandsIn() {
		return nil
	}
	return settingsync.OwnValues(s.cfg, s.syncers.configuredUsers)
}

func (s *server) newSettingsSyncer(started time.Time) *settingsync.Syncer {
	return settingsync.New(settingsync.Config{
		Node: settingsNode{s.node.Machine(), s}, Shards: s.shards, Settings: s.cfg, Users: s.syncers.configuredUsers,
		Store: s.dir, Logger: s.log, Instance: s.dir.Identity().Instance, Started: started,
	})
}

func (s *server) syncSettings(ctx context.Context) { s.syncers.settings.Load().Run(ctx) }

func (s *server) wakeSettings() {
	if syncer := s.syncers.settings.Load(); syncer != nil {
		syncer.Wake()
	}
}

// keptSettings returns nil until the node is open.
func (s *server) keptSettings() *keptsettings.State {
	if node := s.opened.Load(); node != nil {
		return node.Machine().KeptSettings()
	}
	return nil
}

// settingsFindings leaves the edits to the leader, so that the status has each once.
func (s *server) settingsFindings() (texts []string) {
	syncer := s.syncers.settings.Load()
	if syncer == nil {
		return nil
	}
	if s.node.Leading() {
		texts = syncer.Waiting()
	}
	if text := syncer.LonePassword(s.resp.Users()); text != "" && !s.warmUp.loading.Load() {
		texts = append(texts, text)
	}
	return texts
}

// settingsNode implements settingsync.Node.
type settingsNode struct {
	*fsm.Machine
	s *server
}

func (n settingsNode) CaughtUp() bool              { return !n.s.warmUp.loading.Load() || n.Leading() }
func (n settingsNode) Leading() bool               { return n.s.node.Leading() }
func (n settingsNode) Propose(p *command.Proposal) { n.s.node.Propose(p) }
func (n settingsNode) UpdateKept(kept auth.Kept)   { n.s.resp.UpdateKept(kept) }

func (n settingsNode) AuditEdit(name, value, nodes string, index uint64) {
	n.s.resp.AuditEdit(name, value, nodes, index)
}

func (n settingsNode) Voters() (voters []string) {
	for id, votes := range n.s.node.Voters() {
		if m, _ := n.Member(id); votes { // A voter without a record counts too, and has made no edit.
			voters = append(voters, m.Instance)
		}
	}
	return voters
}

// usersCluster returns resp.Options.Cluster.
func (s *server) usersCluster() resp.Cluster {
	if s.cfg.StandsIn() {
		return nil
	}
	return usersCluster{s}
}

type usersCluster struct{ s *server }

func (c usersCluster) AwaitsShards() bool {
	table := c.s.shards.RoutingTable()
	return table != nil && table.Starting
}

func (c usersCluster) VisibleIndex() uint64 { return c.s.node.VisibleIndex() }

func (c usersCluster) AwaitLeader(ctx context.Context, index uint64) error {
	return c.s.node.AwaitLeader(ctx, index)
}

func (c usersCluster) ChangeInAllShards(ctx context.Context, calls [][][]byte) (bool, string, callnotes.Position) {
	return c.s.shards.ChangeAccess(ctx, calls)
}

// OthersMayHavePassword asks the members only if the log lacks some of their reports, as it does before level 19.
func (c usersCluster) OthersMayHavePassword(ctx context.Context) bool {
	machine := c.s.node.Machine()
	if state := machine.KeptSettings(); state != nil && state.Always {
		if agreed, known := state.Agreed(machine.SettingsContext())[keptsettings.Password]; known {
			return agreed.Text != ""
		}
	}
	st := c.s.node.ClusterStatus(ctx)
	isSilent := func(m cluster.MemberStatus) bool { return m.State == cluster.StateUnreachable && !m.Witness }
	isPassword := func(d cluster.SettingDifference) bool { return d.Name == keptsettings.Password }
	return st.LeaderID == "" || slices.ContainsFunc(st.Members, isSilent) || slices.ContainsFunc(st.Differences, isPassword)
}

// The following methods complete resp.Settings.

func (b *backend) SettingsUndecided() bool { return b.s.syncers.settings.Load().Undecided() }
func (b *backend) WaitingEdits() []string  { return b.s.syncers.settings.Load().Waiting() }
func (b *backend) OwnSettingsChanged()     { b.s.wakeSettings() }

func (b *backend) RewriteKept(ctx context.Context, portEvents *string) error {
	return b.s.syncers.settings.Load().Rewrite(ctx, portEvents)
}
