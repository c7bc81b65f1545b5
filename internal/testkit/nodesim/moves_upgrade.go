package nodesim

import (
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Below level 19, the password and the settings belong to single nodes, unless the cluster has chosen to keep eight of
// the settings. In an upgrade a value becomes the cluster's only if all members have it, or if an operator sets it.

// lastLevels has the beginnings of the moves in this file.
const lastLevels = "level-18 level-18-kept"

// upgradedSetting is one that no cluster has kept at level 18.
const upgradedSetting, usualValue, oddValue = "timeout", "5000", "6000"

// beginAtLevel18 lets the nodes go no further than those of release 1.2.0. If keeps is set, they have made the choice.
func (w *world) beginAtLevel18(keeps bool) {
	s := w.addShard()
	w.stopTheWorld(func() {
		w.ledger.guard.founding = foundingPassword
		for _, m := range s.main {
			m.levelMax = release.LevelOneConfiguration - 1
			w.writePasswordLocked(m, foundingPassword)
		}
	})
	w.set(upgradedSetting, usualValue, s.main...)
	w.beginAlike(s, chartSettings)
	if lead := w.leader(s); keeps && lead != nil {
		w.chooseToKeep(lead)
	}
}

// chooseToKeep logs what "redoubt cluster config keep yes" of release 1.2.0 does.
func (w *world) chooseToKeep(lead *machine) {
	view, err := w.admin(lead).SettingsView(w.ctx, lead.respAddr())
	w.must(err)
	p := command.NewProposal(command.Discard)
	p.AddCall(0, keptsettings.Change{Op: keptsettings.OpKeep, Values: view.Own.Only(keptsettings.Level18Names...)}.Call())
	n := w.nodeOf(lead)
	n.Propose(p)
	<-p.Done
	if n.Machine().KeptSettings() == nil {
		w.violatef("no beginning: the cluster does not keep its settings: %v", p.Err)
	}
}

// upgradeRoll restarts one node after the other with this release.
type upgradeRoll struct {
	// differs gives the machine of the move no password and another value. It leads when the upgrade becomes final.
	differs bool
}

func (o upgradeRoll) make(w *world, odd *machine) {
	defer w.holdTuner()()
	s := odd.shard
	if o.differs {
		w.set(upgradedSetting, oddValue, odd)
		w.restartWithLine("", odd)
	}
	for _, m := range append(without(s.main, odd), odd) {
		w.stop(m)
		w.stopTheWorld(func() { m.levelMax = 0 })
		w.start(m)
		w.settle()
	}
	w.perform(cluster.OpTransfer, odd)
	if o.differs {
		w.settleDifferences(odd)
	}
	if !w.await(settleLimit, func() bool { return w.areKeeping(s) }) {
		w.violatef("settings not kept: the members agree, but the upgrade has not made their values the cluster's")
		return
	}
	w.restartAll(odd)
	if w.settle() {
		w.expectPassword(foundingPassword, "")
		w.expectUpgradedValue(usualValue, s.main...)
	}
}

// settleDifferences requires that each node has kept its own values, and then runs the commands that the status names.
func (w *world) settleDifferences(odd *machine) {
	usual := without(odd.shard.main, odd)
	var state *keptsettings.State
	w.await(settleLimit, func() bool {
		if view := w.inspect(odd); view != nil {
			state = view.State
		}
		_, hasAgreed := state.Kept("tcp-keepalive")
		return hasAgreed && w.healthy()
	})
	for _, name := range []string{keptsettings.Password, upgradedSetting} {
		if value, kept := state.Kept(name); kept {
			w.violatef("kept without agreement: the members differ in %s, but the cluster has %q", name, value.Text)
		}
	}
	w.expectUpgradedValue(oddValue, odd)
	w.expectUpgradedValue(usualValue, usual...)
	if w.admits(usual[0], "") {
		w.violatef("an upgrade opens a node: %s asks for no password", usual[0])
	}
	if c, err := w.dialAs(odd.respAddr(), ""); err == nil {
		if reply, err := c.Do("ACL", "SETUSER", "intruder"); err == nil && !reply.IsError() {
			w.violatef("an open node changes a user: %s has no password, but the others have one", odd)
		}
		_ = c.Close()
	}
	_, err := clusteradmin.Check{Strict: true}.Run(w.ctx, w.admin(usual[0]))
	for _, pair := range [][2]string{{keptsettings.Password, foundingPassword}, {upgradedSetting, usualValue}} {
		if advice := "config set " + pair[0]; w.undisturbed && (err == nil || !strings.Contains(err.Error(), advice)) {
			w.violatef("no advice: the strict check does not name %q, but says %v", advice, err)
		}
		w.await(settleLimit, func() bool {
			_, err := w.admin(usual[0]).Do(w.ctx, usual[0].respAddr(), "CONFIG", "SET", pair[0], pair[1])
			return err == nil
		})
	}
}

func (w *world) expectUpgradedValue(want string, machines ...*machine) {
	for _, m := range machines {
		if view, values := w.readSettings(m); view != nil && values[upgradedSetting] != want {
			w.violatef("an upgrade changes a setting: %s has %s %s, not %s", m, upgradedSetting, values[upgradedSetting], want)
		}
	}
}
