package shardadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// state returns what the profile's shard keeps in its log (ADR 93), or nil.
func (p *profile) state() *keptsettings.State {
	if p.view == nil {
		return nil
	}
	return p.view.State
}

// checkCanKeep refuses a new shard that could not get the settings of want.
func (p *profile) checkCanKeep(want *profile) error {
	if want.state() != nil && p.view == nil {
		return errors.New("this cluster keeps its settings in the log, so its nodes must allow CONFIG")
	}
	return nil
}

// keptByBoth returns those values of want that the log of p can keep too. Below level 19 that may be few or none.
func (p *profile) keptByBoth(want *profile) keptsettings.Values {
	if p.state() == nil || want.state() == nil {
		return nil
	}
	if !p.state().Always {
		return want.state().Values.Only(keptsettings.Level18Names...)
	}
	return want.state().Values.Only(keptsettings.Names...)
}

// describeKept prints which settings a new shard will get, and leaves them out of those that remain to be compared.
func (o *Operation) describeKept(p, want *profile, compared map[string]string) {
	values := p.keptByBoth(want)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		has, kept := p.state().Kept(name)
		if !kept {
			has = p.view.Own[name]
		}
		if !has.Same(values[name]) {
			o.printf("  Setting to copy: %s %s, in place of %s", name, config.ShowKept(name, values[name]), config.ShowKept(name, has))
		}
		delete(compared, name)
	}
}

// copyKept gives a new shard the values that want keeps. It may be repeated.
func (p *profile) copyKept(ctx context.Context, a *clusterclient.Admin, want *profile) error {
	values := p.keptByBoth(want)
	maps.DeleteFunc(values, func(name string, value keptsettings.Value) bool {
		has, kept := p.state().Kept(name)
		return kept && has.Same(value)
	})
	if len(values) == 0 {
		return nil
	}
	words := []string{"CONFIG", "SET"}
	for _, pair := range config.Pairs(values) {
		words = append(words, pair[:]...)
	}
	if _, err := a.Do(ctx, a.Addr, words...); err != nil {
		return fmt.Errorf("copy the settings: %w", err)
	}
	return nil
}

// canFollow reports whether the shard of p can copy the users and the password of want from now on. It begins to do so
// once both are equal (ADR 26).
func (p *profile) canFollow(want *profile) bool {
	_, keepsPassword := want.state().Kept(keptsettings.Password)
	return keepsPassword && p.state() != nil && p.state().Always
}

// furtherUsers returns the users that a new shard must lose in order to follow want.
func (p *profile) furtherUsers(want *profile) []string {
	if !p.canFollow(want) {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.users)), func(name string) bool { _, both := want.users[name]; return both })
}

// passwordToCopy returns the hash of the requirepass of want, if its default user goes by that and p lacks it. Other
// passwords of that user are copied like those of any user.
func (p *profile) passwordToCopy(want *profile) (hash string, differs bool) {
	wanted, _ := want.state().Kept(keptsettings.Password)
	has, kept := p.state().Kept(keptsettings.Password)
	passwords := want.users[acl.DefaultName].Passwords
	return wanted.Text, p.canFollow(want) && passwords == passwordRule(wanted.Text) &&
		(!kept || has.Text != wanted.Text || p.users[acl.DefaultName].Passwords != passwords)
}

// passwordRule returns a result of acl.HashOrNone in the form of definitions.User.Passwords.
func passwordRule(hash string) string {
	if hash == "" {
		return "nopass"
	}
	return "#" + hash
}
