package settingsync

import (
	"context"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Rewrite is CONFIG REWRITE on a node whose cluster keeps settings, or may do so. portEvents, if not nil, is saved
// as the value of notify-keyspace-events.
//
// What it writes must not pass for an edit at the next start, also after a crash in the middle. So the log learns of
// the values before the file does. Without a majority it cannot, and the lines of those settings stay as they are.
func (s *Syncer) Rewrite(ctx context.Context, portEvents *string) error {
	if err := s.takeTurn(ctx); err != nil {
		return err
	}
	defer s.endTurn()
	defer s.Wake()
	settings, state := s.cfg.Settings, s.state.Load()
	if state == nil || settings.File() == "" {
		return settings.RewriteExcept(keptsettings.Names)
	}
	values := state.Values.Only(keptsettings.Names...)
	if portEvents != nil {
		values[keptsettings.Events] = keptsettings.Value{Text: *portEvents}
	}
	var inRollout []string // The file may have such an edit already, and must not lose it.
	for _, p := range state.Pending(s.cfg.Node.Voters(), s.cfg.Node.SettingsContext()) {
		if p.Obstacle == 0 && !p.Value.Same(state.Values[p.Name]) && config.IsKeepable(p.Name) {
			inRollout = append(inRollout, p.Name)
		}
	}
	s.readConfigured()
	if err := s.reportRewritten(ctx, state, s.changedLines(values, inRollout)); err != nil {
		s.cfg.Logger.Warn("CONFIG REWRITE leaves out the settings that the cluster keeps", "err", err)
		return settings.RewriteExcept(slices.Collect(maps.Keys(values)))
	}
	err := settings.Set(config.Pairs(values), true)
	if err == nil {
		err = settings.RewriteExcept(inRollout)
	}
	if err != nil { // The file is often read-only. If this report fails too, a later edit to these values is missed.
		former := keptsettings.Values{}
		maps.Copy(former, state.Reports[s.cfg.Instance].Rewritten)
		_ = s.reportRewritten(ctx, state, former)
	}
	return err
}

// reportRewritten needs the turn.
func (s *Syncer) reportRewritten(ctx context.Context, state *keptsettings.State, values keptsettings.Values) error {
	c := s.newReport(state)
	c.Rewritten = values
	_, err := s.propose(ctx, c)
	return err
}

// changedLines returns those of the values that the next start could find, and that the node has not been configured
// with. The result is not nil. It needs the turn.
func (s *Syncer) changedLines(values keptsettings.Values, except []string) keptsettings.Values {
	changed := maps.Clone(values)
	maps.DeleteFunc(changed, func(name string, v keptsettings.Value) bool {
		return v.Same(s.configured[name]) || slices.Contains(except, name)
	})
	return changed
}
