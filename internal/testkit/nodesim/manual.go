package nodesim

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/app/tools/recovery"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// This file is the operator who follows docs/operate/DISASTER.md as it is written, and pauses between its steps.

// pause lets the operator read, type or fetch a colleague.
func (w *world) pause() { time.Sleep(w.pauseLength) }

// someoneLeads reports whether a shard has a leader, whether or not that takes writes.
func (w *world) someoneLeads(s *shard) bool {
	return slices.ContainsFunc(w.machinesOn(s), func(m *machine) bool {
		n := w.nodeOf(m)
		return n != nil && n.Leading()
	})
}

// runningSurvivors returns the machines whose nodes run as members of a cluster, those of the latest generation first.
func (w *world) runningSurvivors(s *shard) (survivors []*machine) {
	clusterIDs := make(map[*machine]string)
	for _, m := range w.machinesOn(s) {
		n := w.nodeOf(m)
		if n == nil || n.Removed() {
			continue
		}
		if _, member := n.Voters()[n.ID()]; member {
			survivors = append(survivors, m)
			clusterIDs[m] = n.Status().ClusterID
		}
	}
	slices.SortStableFunc(survivors, func(a, b *machine) int { return compareGenerations(clusterIDs[b], clusterIDs[a]) })
	return survivors
}

func compareGenerations(a, b string) int {
	switch {
	case cluster.Supersedes(a, b):
		return 1
	case cluster.Supersedes(b, a):
		return -1
	}
	return 0
}

// recoverQuorum follows "Quorum is lost". Whatever has happened before, that must bring back a shard of which one
// member's directory is intact.
func (w *world) recoverQuorum(s *shard) {
	survivors := w.runningSurvivors(s)
	if len(survivors) == 0 {
		w.recoverStopped(s)
		return
	}
	_, _ = w.backUp(survivors[0]) // One that was restarted makes none.
	stopped := w.stopUncalled(s)
	defer func() { w.start(stopped...) }()
	w.pause()
	var err error
	for range 4 { // "If the command is interrupted, run it again."
		if err = w.recoverBeside(survivors[0]); err == nil || w.someoneLeads(s) {
			w.pause()
			w.rejoinAt(survivors[0], stopped)
			w.rejoinOthers(survivors[0])
			return
		}
		stopped = append(stopped, w.stopAsAdvised(s, err)...)
		time.Sleep(restartDelay)
	}
	if !errors.Is(err, recovery.ErrCannotRestart) { // That error asks for the node to be stopped.
		w.violatef("no recovery: nobody leads, and recover --addr at %s says: %v", survivors[0], err)
	}
	w.recoverStopped(s)
}

// stopAsAdvised stops the node that a refusal of recover asks to be stopped, and returns its machine. Such a node runs
// under a member's name, on the directory of a removed member.
func (w *world) stopAsAdvised(s *shard, refusal error) (stopped []*machine) {
	for _, m := range w.machinesOn(s) {
		n := w.nodeOf(m)
		if n != nil && n.Removed() && strings.Contains(refusal.Error(), "node "+n.ID()+" runs, but is no member") {
			w.stop(m)
			stopped = append(stopped, m)
		}
	}
	return stopped
}

// stopUncalled stops the empty nodes whose status does not say that they begin no cluster, and returns their machines.
func (w *world) stopUncalled(s *shard) (stopped []*machine) {
	for _, m := range w.machinesOn(s) {
		if st, err := w.admin(m).Status(w.ctx, m.respAddr()); err == nil && len(st.Members) == 0 && st.CalledBy == "" {
			w.stop(m)
			stopped = append(stopped, m)
		}
	}
	return stopped
}

// recoverBeside runs "redoubt cluster recover --addr" at a survivor, with its zone if only standbys run.
func (w *world) recoverBeside(survivor *machine) error {
	o := recovery.Options{NoArchive: true, Patience: settleLimit}
	if !slices.ContainsFunc(w.runningSurvivors(survivor.shard), w.votes) {
		o.Zone = survivor.settings["zone"]
	}
	if o.Zone != "" {
		return w.recoverZone(survivor, o.Zone)
	}
	p, err := recovery.PlanMajority(w.ctx, w.admin(survivor), o)
	if err == nil {
		err = w.runPlan(p, o)
		if o.Force = w.isChosenNodeLost(survivor.shard, err); o.Force {
			w.notef("recover at %s needs --risk-two-clusters: %v", survivor, err)
			err = w.runPlan(p, o)
		}
	}
	w.notef("recover at %s: %v", survivor, err)
	return err
}

// isChosenNodeLost reports whether a recovery was refused for the sake of an earlier survivor that is empty now.
func (w *world) isChosenNodeLost(s *shard, err error) (lost bool) {
	for _, m := range s.main {
		if err != nil && strings.Contains(err.Error(), "has chosen node "+m.String()+", which does not answer") {
			w.stopTheWorld(func() { lost = !m.volume.identity().HasState })
		}
	}
	return lost
}

func (w *world) votes(m *machine) bool {
	n := w.nodeOf(m)
	return n != nil && n.Voters()[n.ID()]
}

// recoverStopped follows "If the survivor is stopped". Empty nodes that have been called stay.
func (w *world) recoverStopped(s *shard) {
	stopped := w.stopUncalled(s)
	for _, m := range w.machinesOn(s) {
		if n := w.nodeOf(m); n == nil || n.Status().ClusterID != "" {
			w.stop(m)
			stopped = append(stopped, m)
		}
	}
	w.pause()
	survivor := w.newestDirectory(stopped)
	if survivor == nil { // Only a backup can help.
		w.start(stopped...)
		return
	}
	// Every other node that has data stays off, which is when the manual allows --risk-two-clusters.
	if !w.recoverDirectory(survivor, false) && !w.recoverDirectory(survivor, true) {
		w.violatef("no recovery: recover refuses the newest directory, that of %s", survivor)
	}
	w.pause()
	w.start(survivor)
	w.pause()
	others := without(stopped, survivor)
	w.rejoinAt(survivor, others)
	w.start(others...)
	w.rejoinOthers(survivor)
}

// newestDirectory runs "redoubt cluster recover DIR --dry-run" on machines that are off. It returns nil if none has the
// intact directory of a member.
func (w *world) newestDirectory(stopped []*machine) (newest *machine) {
	var best *recovery.Survivor
	for _, m := range stopped {
		s, err := recovery.Examine(w.ctx, w.admin(m), m.volume.path)
		if err != nil {
			continue
		}
		s.Close()
		if s.Check(true) != nil || s.NodeID != m.settings["node-id"] {
			continue
		}
		if best == nil || compareDirectories(s, best) > 0 {
			best, newest = s, m
		}
	}
	return newest
}

func compareDirectories(a, b *recovery.Survivor) int {
	return cmp.Or(compareGenerations(a.ClusterID, b.ClusterID), cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex))
}

// outsiders returns the machines of a shard that are on, but run no member of the cluster that a machine is in.
func (w *world) outsiders(member *machine) []*machine {
	return slices.DeleteFunc(without(w.machinesOn(member.shard), member), func(m *machine) bool { return w.isMember(m, member) })
}

// rejoinOthers starts the nodes that are not in a member's cluster with "--rejoin --join MEMBER".
func (w *world) rejoinOthers(member *machine) {
	for _, m := range w.outsiders(member) {
		w.stop(m)
		w.rejoinAt(member, []*machine{m})
		w.start(m)
	}
}

// rejoinAt gives nodes the settings that the manual names after a recovery.
func (w *world) rejoinAt(survivor *machine, others []*machine) {
	w.set("rejoin", "yes", others...)
	w.set("join", survivor.respAddr(), others...)
}

// repair does what the manual says of nodes that stay outside a cluster which has a leader. First they are started with
// --rejoin. Those of another cluster, and removed ones, then begin empty, and the operator keeps their directories.
func (w *world) repair(s *shard) {
	lead := w.leader(s)
	if lead == nil {
		return
	}
	for _, m := range without(w.machinesOn(s), lead) {
		n := w.nodeOf(m)
		leadsAlone := n != nil && n.Leading() && w.isMember(m, lead) && !w.isMember(lead, m)
		if leadsAlone || isWithdrawn(n) {
			w.set("join", lead.respAddr(), m) // It runs on a copy from before the others joined.
			w.beginEmpty(m)
		}
	}
	w.rejoinOthers(lead)
	if w.await(settleLimit, func() bool { return len(w.outsiders(lead)) == 0 }) {
		return
	}
	for _, m := range w.outsiders(lead) {
		w.beginEmpty(m)
	}
	if isWithdrawn(w.nodeOf(lead)) { // Their restart has shown it that it is an old copy.
		w.recoverQuorum(s)
	}
}

// beginEmpty starts a machine again with a new directory. The operator keeps the old one.
func (w *world) beginEmpty(m *machine) {
	w.stop(m)
	w.notef("%s begins empty", m)
	w.stopTheWorld(func() {
		w.shelf = append(w.shelf, m.volume)
		m.volume = w.newVolume()
	})
	w.start(m)
}

// backUp runs "redoubt backup --this-shard --lose-recent-writes" at a machine, and returns the keys in the file.
func (w *world) backUp(m *machine) (keySet, error) {
	path := w.newPath()
	rescue := backup.Options{ThisShard: true, Accepted: safeguard.Accepted{safeguard.RecentWrites: true}}
	err := backup.Save(w.ctx, w.admin(m), terminal.Discard(), path, rescue)
	w.notef("backup at %s: %v", m, err)
	keys := make(keySet)
	if err != nil {
		return keys, err
	}
	data, err := os.ReadFile(path)
	keys.addFrom(data)
	return keys, err
}
