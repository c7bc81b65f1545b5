package server

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/node/settingsync"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// foundingSettings implements cluster.Directory.FoundingSettings.
func (s *server) foundingSettings() keptsettings.Values {
	if !s.cfg.Bool("initial-keep-settings") {
		return nil
	}
	return s.cfg.Own()
}

func (s *server) newSettingsSyncer(started time.Time) *settingsync.Syncer {
	return settingsync.New(settingsync.Config{
		Node: settingsNode{s.node.Machine(), s}, Settings: s.cfg, Store: s.dir, Logger: s.log,
		Instance: s.dir.Identity().Instance, Started: started,
	})
}

func (s *server) syncSettings(ctx context.Context) { s.syncers.settings.Load().Run(ctx) }

// waitingEdits returns nothing on a follower, so that the status has each edit once.
func (s *server) waitingEdits() []string {
	if syncer := s.syncers.settings.Load(); syncer != nil && s.node.Leading() {
		return syncer.Waiting()
	}
	return nil
}

// settingsNode implements settingsync.Node.
type settingsNode struct {
	*fsm.Machine
	s *server
}

func (n settingsNode) CaughtUp() bool              { return !n.s.warmUp.loading.Load() || n.Leading() }
func (n settingsNode) Leading() bool               { return n.s.node.Leading() }
func (n settingsNode) Propose(p *command.Proposal) { n.s.node.Propose(p) }

func (n settingsNode) AuditEdit(name, value, nodes string, index uint64) {
	n.s.resp.AuditEdit(name, value, nodes, index)
}

func (n settingsNode) Members() (ids map[string]string, voters []string) {
	ids = map[string]string{}
	for _, m := range n.Cluster().Members {
		ids[m.Instance] = m.ID
	}
	for id, votes := range n.s.node.Voters() {
		if m, _ := n.Member(id); votes { // A voter without a record counts too, and has made no edit.
			voters = append(voters, m.Instance)
		}
	}
	return ids, voters
}

// The following methods complete resp.Settings.

func (b *backend) SettingsUndecided() bool { return b.s.syncers.settings.Load().Undecided() }
func (b *backend) WaitingEdits() []string  { return b.s.syncers.settings.Load().Waiting() }

func (b *backend) RewriteKept(ctx context.Context, portEvents *string) error {
	return b.s.syncers.settings.Load().Rewrite(ctx, portEvents)
}
