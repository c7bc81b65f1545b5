package shardadmin

import (
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// kept returns the settings that the profile's shard keeps in its log (ADR 93), or nil.
func (p *profile) kept() keptsettings.Values {
	if p.view == nil || p.view.State == nil {
		return nil
	}
	return p.view.State.Values
}

// checkCanKeep refuses a new shard that could not get the settings of want.
func (p *profile) checkCanKeep(want *profile) error {
	if want.kept() != nil && p.view == nil {
		return errors.New("this cluster keeps its settings in the log, so its nodes must allow CONFIG")
	}
	return nil
}

// describeKept prints which settings a new shard will get, and leaves them out of those that remain to be compared.
func (o *Operation) describeKept(p, want *profile, compared map[string]string) {
	for _, pair := range config.Pairs(want.kept()) {
		name, value := pair[0], want.kept()[pair[0]]
		if has := p.inEffect()[name]; !has.Same(value) {
			o.printf("  Setting to copy: %s %s, in place of %s", name, config.ShowKept(name, value), config.ShowKept(name, has))
		}
		delete(compared, name)
	}
	if p.releases(want) {
		o.printf("  Its nodes will go by their own settings, as those of this cluster do.")
	}
}

func (p *profile) inEffect() keptsettings.Values {
	if kept := p.kept(); kept != nil {
		return kept
	}
	return p.view.Own
}

// releases reports whether a new shard is to stop keeping its settings, because programs may rely on a local CONFIG SET
// in the cluster of want. A shard whose leader would then get other values goes on keeping them.
func (p *profile) releases(want *profile) bool {
	return want.kept() == nil && want.settingsRefusal == nil && p.kept() != nil &&
		p.kept().Same(p.view.Own) && p.kept().Same(p.view.Next)
}

// copyKept gives a new shard the choice of want, and the values that want keeps. It may be repeated.
func (p *profile) copyKept(ctx context.Context, a *clusterclient.Admin, want *profile) (err error) {
	switch values := want.kept(); {
	case p.releases(want):
		err = a.KeepSettings(ctx, a.Addr, false, p.kept())
	case values == nil, values.Same(p.kept()):
	case p.kept() == nil:
		err = a.KeepSettings(ctx, a.Addr, true, values)
	default:
		words := []string{"CONFIG", "SET"}
		for _, name := range keptsettings.Names {
			if !values[name].Same(p.kept()[name]) {
				words = append(words, name, values[name].Text)
			}
		}
		_, err = a.Do(ctx, a.Addr, words...)
	}
	if err != nil {
		return fmt.Errorf("copy the settings: %w", err)
	}
	return nil
}

// differingChoice reports that only one of two shards keeps its settings, as after add-shard of an earlier release.
func (p *profile) differingChoice(other *profile) []string {
	if p.view == nil || other.view == nil || (p.kept() == nil) == (other.kept() == nil) {
		return nil
	}
	return []string{"only one of the two keeps its settings in the log: run `redoubt cluster config keep yes`"}
}
