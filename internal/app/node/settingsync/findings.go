package settingsync

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Waiting describes the edits that wait and would change a value, and the settings on which the shards disagree.
func (s *Syncer) Waiting() (texts []string) {
	if disagreements := s.disagreements.Load(); disagreements != nil {
		texts = slices.Clone(*disagreements)
	}
	state := s.state.Load()
	if !state.HasEdits() {
		return texts
	}
	at, voters := s.cfg.Node.SettingsContext(), s.cfg.Node.Voters()
	_, conflict := state.Ripe(voters, at)
	for _, p := range state.Pending(voters, at) {
		isMoot := p.Name == keptsettings.Users || p.Obstacle == keptsettings.RemovesPassword && at.ByACL
		if kept := state.Values[p.Name]; !isMoot && !p.Value.Same(kept) {
			texts = append(texts, describePending(p, kept, p.Nodes(at.Members), conflict))
		}
	}
	return texts
}

func describePending(p keptsettings.Pending, kept keptsettings.Value, nodes, conflict string) string {
	apply, cancel := setCommand(p.Name, p.Value), setCommand(p.Name, kept)
	switch p.Obstacle {
	case keptsettings.RemovesPassword:
		return fmt.Sprintf("the configuration of %s has no requirepass any more, but the cluster keeps its password. `%s` "+
			"would remove it, and `%s` with the present password would end this notice", nodes, apply, cancel)
	case keptsettings.RetiredPassword:
		return fmt.Sprintf("requirepass on %s is a password that the cluster has retired, and stays without effect. Correct "+
			"it there, or run `%s` with the password that is to hold", nodes, cancel)
	case keptsettings.ShortensRetention:
		return fmt.Sprintf("the line of %s was deleted on %s, but the cluster keeps %s, because a shorter time deletes "+
			"history. `%s` would shorten it, and `%s` would end this notice", p.Name, nodes, kept.Text, apply, cancel)
	}
	edit := fmt.Sprintf("the edit `%s %s`", p.Name, show(p.Name, p.Value))
	if p.Value.Default {
		edit = "the deletion of " + p.Name
	}
	why := fmt.Sprintf("%d of the %d voters have started with it, and it needs %d", len(p.Instances), p.Deciding, p.Deciding/2+1)
	if conflict != "" && p.HasMajority() {
		why = conflict
	} else if p.HasMajority() {
		return fmt.Sprintf("%s of %s has its majority, and is waiting for the oldest shard to decide; if that shard is down, "+
			"start it", edit, nodes)
	}
	return fmt.Sprintf("%s of %s is waiting: %s. `%s` would cancel it", edit, nodes, why, cancel)
}

func describeDisagreement(name string, ours keptsettings.Value, shard string, theirs keptsettings.Value) string {
	if name == keptsettings.Users {
		return fmt.Sprintf("the configuration of shard %.8s declares other users: give all nodes the same", shard)
	}
	if name == keptsettings.Password && ours.Text != "" && theirs.Text != "" { // The command needs a login at each shard.
		return fmt.Sprintf("the cluster does not keep requirepass yet, because shard %.8s has another: run `%s` with the password "+
			"of that shard, and log in with the password of this one", shard, setCommand(name, ours))
	}
	return fmt.Sprintf("the cluster does not keep %s yet, because this shard has %s and shard %.8s has %s: run `%s`, or the "+
		"same with another value", name, show(name, ours), shard, show(name, theirs), setCommand(name, ours))
}

func setCommand(name string, value keptsettings.Value) string {
	if name == keptsettings.Password && value.Text != "" {
		return config.SetCommand(name, "PASSWORD")
	}
	return config.SetCommand(name, config.Argument(name, value))
}

// LonePassword describes a password that only this node asks for, or returns "".
func (s *Syncer) LonePassword(users *acl.Users) string {
	state := s.state.Load()
	kept, isKept := state.Kept(keptsettings.Password)
	own := acl.HashOrNone(s.cfg.Settings.String(keptsettings.Password))
	if !isKept || own == "" || state.Access.HasRetired(own) || s.takesOwn(state) ||
		!users.Get(acl.DefaultName).Resolved(kept.Text).Accepts("") {
		return ""
	}
	return fmt.Sprintf("it asks for its requirepass, but the cluster has no password: run `%s`",
		setCommand(keptsettings.Password, keptsettings.Value{Text: own}))
}
