package settingsync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// OwnValues returns the values that a node uses as long as its cluster keeps none. users may be nil.
func OwnValues(settings *config.Config, users *acl.Users) keptsettings.Values {
	own := settings.Own()
	own[keptsettings.Password] = keptsettings.Value{Text: acl.HashOrNone(settings.String(keptsettings.Password))}
	own[keptsettings.Users] = keptsettings.Value{Text: users.Digest()}
	return own
}

func (s *Syncer) readConfiguration() keptsettings.Values {
	given := s.cfg.Settings.Configured()
	given[keptsettings.Password] = configuredHash(acl.HashOrNone(s.cfg.Settings.ConfiguredPassword()))
	if digest, known := s.configured[keptsettings.Users]; known { // The users are read only at the start.
		given[keptsettings.Users] = digest
	} else {
		given[keptsettings.Users] = configuredHash(s.cfg.Users.Digest())
	}
	return given
}

func configuredHash(hash string) keptsettings.Value {
	return keptsettings.Value{Text: hash, Default: hash == ""}
}

// readConfigured needs the turn.
func (s *Syncer) readConfigured() {
	if now := s.readConfiguration(); !maps.Equal(now, s.configured) {
		s.configured, s.since, s.warned = now, time.Now(), false
	}
}

// newReport returns the node's report for a log that has this state. It needs the turn.
func (s *Syncer) newReport(state *keptsettings.State) keptsettings.Change {
	c := keptsettings.Change{
		Op: keptsettings.OpReport, Instance: s.cfg.Instance, Values: s.configured, AgeMillis: time.Since(s.since).Milliseconds(),
	}
	if !state.Always {
		c.Values = s.configured.Only(keptsettings.Level18Names...)
		maps.DeleteFunc(c.Values, func(_ string, v keptsettings.Value) bool { return v.Default })
		return c
	}
	c.Replica = s.cfg.Settings.IsReplica()
	if len(state.Values) < len(keptsettings.All) {
		c.Own = OwnValues(s.cfg.Settings, s.cfg.Users)
		maps.DeleteFunc(c.Own, func(name string, _ keptsettings.Value) bool { _, kept := state.Values[name]; return kept })
	}
	return c
}

var errNoMember = errors.New("the log does not list this node yet")

func (s *Syncer) reportIfChanged(ctx context.Context) error {
	if err := s.takeTurn(ctx); err != nil {
		return err
	}
	defer s.endTurn()
	s.readConfigured()
	state := s.state.Load()
	if state == nil {
		return nil
	}
	c := s.newReport(state)
	last, hasReported := state.Reports[s.cfg.Instance]
	if hasReported && maps.Equal(last.Given, c.Values) && maps.Equal(last.Own, c.Own) && last.Replica == c.Replica {
		s.warnOfIgnored(state)
		return nil
	}
	if s.cfg.Node.SettingsContext().Members[s.cfg.Instance] == "" {
		return errNoMember
	}
	if first := s.stored.Unreported; !hasReported && first != nil {
		if _, err := s.propose(ctx, keptsettings.Change{Op: keptsettings.OpReport, Instance: c.Instance, Values: first}); err != nil {
			return err
		}
	}
	_, err := s.propose(ctx, c)
	return err
}

// warnOfIgnored names the configured values that are not in effect. It needs the turn.
func (s *Syncer) warnOfIgnored(state *keptsettings.State) {
	if s.warned {
		return
	}
	s.warned = true
	pending := state.Pending(s.cfg.Node.Voters(), s.cfg.Node.SettingsContext())
	for _, name := range slices.Concat(keptsettings.Names, []string{keptsettings.Password}) {
		own := s.configured[name]
		kept, isKept := state.Kept(name)
		if !isKept || own.Default || own.Same(kept) || name == keptsettings.Password && s.cfg.Settings.IsReplica() {
			continue
		}
		text := "the cluster keeps another value than this node's configuration has"
		if slices.ContainsFunc(pending, func(p keptsettings.Pending) bool {
			return p.Name == name && p.Obstacle == 0 && slices.Contains(p.Instances, s.cfg.Instance)
		}) {
			text = "this node's edit takes effect once a majority of the voters have started with it"
		}
		s.cfg.Logger.Warn(text, "name", name, "configured", show(name, own), "kept", show(name, kept))
	}
}

// show returns a value for people. Even the hash of a password is not for everybody who may see the status or the log.
func show(name string, value keptsettings.Value) string {
	if !config.IsKeepable(name) && value.Text != "" {
		return "(hidden)"
	}
	return config.ShowKept(name, value)
}
