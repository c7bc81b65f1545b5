package shardadmin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/definitions"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// profile is what each shard keeps for itself, although applications expect it to be the same on all.
type profile struct {
	users     map[string]definitions.User
	libraries map[string]string // the code of each function library
	search    [][]string        // the reply of FT._DUMP
	settings  map[string]string
	// requirepass is that setting in the form of User.Passwords, or "" if it cannot be read. It is also "" if the log
	// keeps the password. The default user then shows it, and a node's own value may be out of date or a replica's.
	requirepass string
	// settingsRefusal is why there are no settings, or nil.
	settingsRefusal error
	// view is nil without settings, and for a release that cannot keep them in its log.
	view *keptsettings.View
}

// readProfile reads the profile of the node at a.Addr.
func readProfile(ctx context.Context, a *clusterclient.Admin) (*profile, error) {
	p := &profile{libraries: map[string]string{}}
	v, err := a.Inspect(ctx, a.Addr, "ACL", "LIST")
	if err != nil {
		return nil, fmt.Errorf("read the users: %w", err)
	}
	p.users = definitions.ParseUsers(v.Strings())
	if v, err = a.Inspect(ctx, a.Addr, "FUNCTION", "LIST", "WITHCODE"); err != nil {
		return nil, fmt.Errorf("read the functions: %w", err)
	}
	for _, library := range v.Elems {
		f := library.Fields()
		p.libraries[f["library_name"]] = f["library_code"]
	}
	if v, err = a.Inspect(ctx, a.Addr, "FT._DUMP"); retry.MayPass(err) { // The user may lack the permission.
		return nil, fmt.Errorf("read the search indexes: %w", err)
	}
	for _, words := range v.Elems {
		p.search = append(p.search, words.Strings())
	}
	v, err = a.Inspect(ctx, a.Addr, append([]string{"CONFIG", "GET", "bootstrap-expect", config.ClusterEventsName, keptsettings.ViewName}, comparedSettings...)...)
	if retry.MayPass(err) { // CONFIG is often renamed or forbidden, and the settings are then not compared.
		return nil, fmt.Errorf("read the settings: %w", err)
	}
	p.settings, p.settingsRefusal = v.Fields(), err
	if text := p.settings[keptsettings.ViewName]; text != "" {
		if err := json.Unmarshal([]byte(text), &p.view); err != nil {
			return nil, fmt.Errorf("read the settings: %w", err)
		}
	}
	if _, kept := p.state().Kept(keptsettings.Password); kept {
		delete(p.settings, keptsettings.Password)
	} else if password, told := p.settings[keptsettings.Password]; told {
		p.requirepass = passwordRule(acl.HashOrNone(password))
	}
	return p, nil
}

func (p *profile) definitions() definitions.Set {
	return definitions.New(p.users, p.libraries).WithSearch(p.search)
}

// differences describes how p differs from another profile. It reveals no passwords.
func (p *profile) differences(other *profile) []finding.Finding {
	all := append(describeDiffering("user", p.users, other.users), describeDiffering("function library", p.libraries, other.libraries)...)
	indexes, aliases := definitions.ParseSearch(p.search)
	otherIndexes, otherAliases := definitions.ParseSearch(other.search)
	all = append(all, describeDiffering("search index", indexes, otherIndexes)...)
	all = append(all, describeDiffering("search alias", aliases, otherAliases)...)
	words, otherWords := definitions.ParseVocabulary(p.search), definitions.ParseVocabulary(other.search)
	all = append(all, describeDiffering("search dictionary", words.Dictionaries(), otherWords.Dictionaries())...)
	var found []finding.Finding
	for _, text := range all {
		found = append(found, finding.Finding{Topic: finding.Settings, Text: text})
	}
	return append(found, differingSettings(p.settings, other.settings)...)
}

func describeDiffering[V comparable](kind string, have, want map[string]V) (all []string) {
	for _, name := range definitions.Differing(want, have) {
		format := "it has an additional %s %q"
		if _, both := want[name]; both {
			format = "%s %q is defined differently"
		}
		all = append(all, fmt.Sprintf(format, kind, name))
	}
	for _, name := range definitions.Differing(have, want) {
		if _, both := have[name]; !both {
			all = append(all, fmt.Sprintf("%s %q is missing", kind, name))
		}
	}
	return all
}

// checkFits refuses a new shard whose configuration files must change before it can join the cluster of want.
func (p *profile) checkFits(want *profile) error {
	if has, needs := p.settings["databases"], want.settings["databases"]; has != "" && needs != "" && has != needs {
		return fmt.Errorf("it has %s databases, but this cluster has %s", has, needs)
	}
	// Unless the shard follows, a copy of the password would override requirepass, and miss a later change of that
	// setting.
	passwords := want.users[acl.DefaultName].Passwords
	kept, isKept := want.state().Kept(keptsettings.Password)
	goesByRequirepass := passwords != "" && passwords == want.requirepass || isKept && passwords == passwordRule(kept.Text)
	if goesByRequirepass && !p.canFollow(want) && p.users[acl.DefaultName].Passwords != passwords {
		return errors.New("its default user has a different password; start its nodes with this cluster's requirepass")
	}
	return p.checkCanKeep(want)
}

// eventsToCopy returns the keyspace events that a client has chosen for the cluster of want, if p has others.
func (p *profile) eventsToCopy(want *profile) (letters string, differ bool) {
	letters, chosen := want.settings[config.ClusterEventsName]
	has, hasChosen := p.settings[config.ClusterEventsName]
	return letters, chosen && (!hasChosen || has != letters)
}

// copyCommands returns the commands that give a shard with profile p the users, functions and search indexes of want.
// Additional ones stay, except for the users to delete. The user who sends the commands changes last, when every other
// administrator exists.
func (p *profile) copyCommands(want *profile, sender string, toDelete []string) (commands [][]string) {
	for _, name := range definitions.Differing(p.libraries, want.libraries) {
		commands = append(commands, []string{"FUNCTION", "LOAD", "REPLACE", want.libraries[name]})
	}
	commands = append(commands, p.searchCommands(want)...)
	users := definitions.Differing(p.users, want.users)
	for _, name := range users {
		if name != sender {
			commands = append(commands, p.userCommand(want, name))
		}
	}
	if len(toDelete) > 0 {
		commands = append(commands, append([]string{"ACL", "DELUSER"}, toDelete...))
	}
	if hash, differs := p.passwordToCopy(want); differs {
		commands = append(commands, []string{"CONFIG", "SET", config.ClusterPasswordName, hash})
	}
	if slices.Contains(users, sender) {
		commands = append(commands, p.userCommand(want, sender))
	}
	return commands
}

func (p *profile) userCommand(want *profile, name string) []string {
	u := want.users[name]
	rules := "resetkeys resetchannels clearselectors " + u.Permissions
	_, getsRequirepass := p.passwordToCopy(want)
	// A rule for passwords would keep the default user from following requirepass.
	if u.Passwords != p.users[name].Passwords && (name != acl.DefaultName || !getsRequirepass) {
		rules = strings.TrimSpace("resetpass "+u.Passwords) + " " + rules
	}
	return append([]string{"ACL", "SETUSER", name}, strings.Split(rules, " ")...)
}

// searchCommands returns the commands that give a shard with profile p the indexes, aliases and
// dictionaries of want.
func (p *profile) searchCommands(want *profile) (commands [][]string) {
	indexes, aliases := definitions.ParseSearch(p.search)
	wantIndexes, wantAliases := definitions.ParseSearch(want.search)
	for _, name := range definitions.Differing(indexes, wantIndexes) {
		commands = append(commands, []string{"FT._DROPINDEXIFX", name})
	}
	for _, name := range definitions.Differing(aliases, wantAliases) {
		commands = append(commands, []string{"FT._ALIASDELIFX", name})
	}
	words, wantWords := definitions.ParseVocabulary(p.search), definitions.ParseVocabulary(want.search)
	wanted := wantWords.Dictionaries()
	commands = append(commands, words.EqualDictionaries(wantWords, func(name string) bool { return wanted[name] != "" })...)
	if len(commands) == 0 {
		return nil
	}
	for _, words := range want.search { // They leave alone what is there.
		commands = append(commands, definitions.ForOneShard(words))
	}
	return commands
}
