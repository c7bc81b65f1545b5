package backup

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// settingsPlan has the settings that a shard gets, and all that it has afterwards.
type settingsPlan struct{ changes, after keptsettings.Values }

// chosenSettings returns the settings of the backup that somebody has chosen. A mere default must not replace a value
// of the new cluster.
func (h *Inheritance) chosenSettings() keptsettings.Values {
	chosen, defaults := keptsettings.Values{}, config.New().Own()
	for name, s := range h.config.Settings {
		if v := (keptsettings.Value{Text: s.Text, Number: s.Number}); s.ByCommand || !v.Same(defaults[name]) {
			chosen[name] = v
		}
	}
	return chosen
}

// planSettings ranks the values as one cluster would (ADR 93): CONFIG SET overrules the nodes' configuration, and
// otherwise the newer value counts. So a cluster on larger machines keeps the maxmemory of its files.
func (h *Inheritance) planSettings(ctx context.Context, shard *clusterclient.Admin) (*settingsPlan, error) {
	chosen := h.chosenSettings()
	if len(chosen) == 0 {
		return nil, nil
	}
	view, err := readSettings(ctx, shard)
	if err != nil {
		return nil, err
	}
	state := cmp.Or(view.State, new(keptsettings.State))
	p := &settingsPlan{changes: keptsettings.Values{}, after: keptsettings.Values{}}
	maps.Copy(p.after, view.Own)
	maps.Copy(p.after, state.Values)
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		old, present := chosen[name], p.after[name]
		_, kept := state.Kept(name)
		configured, known := view.Next[name]
		switch {
		case old.Same(present):
		case state.Origins[name].Op == keptsettings.OpSet, known && !configured.Default && !h.config.Settings[name].ByCommand:
			h.notef("The cluster keeps its own %s of %s; the backup has %s", name, config.ShowKept(name, present), config.ShowKept(name, old))
		case !kept && !state.Always:
			return nil, errors.New("the cluster keeps no " + name + " in its log until its upgrade is final")
		default:
			p.changes[name], p.after[name] = old, old
			h.notef("The setting %s comes back as %s", name, config.ShowKept(name, old))
		}
	}
	if why := p.after.Conflict(); why != "" {
		return nil, errors.New(why)
	}
	return p, nil
}

func readSettings(ctx context.Context, shard *clusterclient.Admin) (*keptsettings.View, error) {
	leader, err := shard.LeaderAddr(ctx)
	if err != nil {
		return nil, err
	}
	view, err := shard.SettingsView(ctx, leader)
	if err == nil && view == nil {
		err = errors.New("the cluster does not show the settings in its log")
	}
	return view, err
}

func (p *settingsPlan) command() []string {
	words := []string{"CONFIG", "SET"}
	for _, pair := range config.Pairs(p.changes) {
		words = append(words, pair[:]...)
	}
	return words
}

// foresee returns the limit of a shard's memory once the shard has the settings. p may be nil.
func (p *settingsPlan) foresee(now safeguard.Usage) safeguard.Usage {
	if p == nil {
		return now
	}
	limit := p.after[keptsettings.MaxMemory].Number
	if _, changes := p.changes[keptsettings.MaxMemory]; changes {
		now.Limit = limit
	}
	now.Evicts = limit > 0 && p.after[keptsettings.Policy].Text != "noeviction"
	return now
}
