package nodesim

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
)

// lose gives a node an empty volume in place of its own.
func (w *world) lose(m *machine) {
	w.kill(m)
	w.replaceVolume(m, w.newVolume())
	w.start(m)
}

// unmount restarts a node without its volume.
func (w *world) unmount(m *machine) {
	w.stop(m)
	w.stopTheWorld(func() {
		m.unmounted = append(m.unmounted, m.volume)
		m.volume = w.newVolume()
	})
	w.start(m)
}

// remount undoes unmount. What the node has written meanwhile is hidden under the mount.
func (w *world) remount(m *machine) {
	w.stop(m)
	w.stopTheWorld(func() {
		last := len(m.unmounted) - 1
		w.shelf = append(w.shelf, m.volume)
		m.volume, m.unmounted = m.unmounted[last], m.unmounted[:last]
		if len(m.shard.voters) > 1 && m.volume.isSoleVoter() { // Mounting it puts an old copy back once more.
			w.noteRewoundLocked(m)
		}
	})
	w.start(m)
}

// missBriefly ends before the empty node can replace the member.
func (w *world) missBriefly(m *machine) {
	w.unmount(m)
	time.Sleep(3 * time.Second)
	w.remount(m)
}

func (w *world) miss(m *machine) {
	w.unmount(m)
	w.settle()
	w.remount(m)
}

// missTwo rolls a wrong data directory over two nodes, and rolls it back without waiting for them to be healthy.
func (w *world) missTwo(m *machine) {
	two := []*machine{m, without(m.shard.main, m)[1]}
	for _, m := range two {
		w.unmount(m)
		w.settle()
	}
	time.Sleep(time.Second)
	for _, m := range two {
		w.remount(m)
		time.Sleep(3 * time.Second)
	}
	w.excuseHealth("two of the three voters are not mounted")
}

// A copyChoice picks one of count copies, of which the first is the oldest.
type copyChoice func(w *world, count int) int

func oldest(*world, int) int             { return 0 }
func newestCopy(_ *world, count int) int { return count - 1 }
func anyCopy(w *world, count int) int    { return w.random.IntN(count) }

// rewind gives a machine that is off one of its earlier volumes.
func (w *world) rewind(m *machine, choose copyChoice, flagged bool) {
	v := w.copyOf(m.earlier[choose(w, len(m.earlier))])
	v.rewound, v.flagged = true, flagged
	w.replaceVolume(m, v)
	w.stopTheWorld(func() { w.noteRewoundLocked(m) })
}

// noteRewoundLocked records what may follow from the old copy that a machine has been given.
func (w *world) noteRewoundLocked(m *machine) {
	v := m.volume
	namesOthers := m.settings["join"] != "" || m.settings["cluster-size"] == "3"
	// Without the flag, silent former members hold no sole voter up, because its cluster may have shrunk.
	joinTells := v.beforeOthers && slices.ContainsFunc(without(m.shard.main, m), func(other *machine) bool {
		return slices.Contains(strings.Split(m.settings["join"], ","), other.respAddr())
	})
	v.beforeOthers = false
	warned := v.flagged && namesOthers || joinTells
	switch {
	case !warned && v.isSoleVoter():
		w.excuseLocked(m.shard, soleVoterPutBack, w.keysOfAllCopiesLocked(m.shard))
	case !w.majorityIntactLocked(m.shard, false):
		w.excuseLocked(m.shard, majorityPutBack, w.keysOfAllCopiesLocked(m.shard))
	}
	if id := v.identity(); id.ClusterID != m.shard.newest.clusterID && m.settings["rejoin"] == "" {
		w.needsPerson = "a copy from before a recovery needs --rejoin"
	} else if id.Instance != m.shard.voters[id.NodeID] && m.settings["cluster-size"] == "" {
		w.needsPerson = "a copy of a removed node stays out"
	}
}

// keysOfAllCopiesLocked returns the keys that each old copy in a shard has, of which there must be one.
func (w *world) keysOfAllCopiesLocked(s *shard) (common keySet) {
	for _, m := range w.machines {
		switch {
		case m.shard != s || !m.volume.rewound:
		case common == nil:
			common = m.volume.keys()
		default:
			common = common.and(m.volume.keys())
		}
	}
	return common
}

// isSoleVoter reports whether the last configuration on the volume has a single voter.
func (v *volume) isSoleVoter() bool {
	view, err := storage.OpenLiveView(v.path)
	if err != nil {
		return false
	}
	var servers []raft.Server
	if snapshots, _ := view.Snapshots(); len(snapshots) > 0 {
		servers = snapshots[0].Meta.Configuration.Servers
	}
	_ = view.Log(0, func(e storage.LogEntry) bool {
		if e.Type == raft.LogConfiguration {
			servers = storage.DecodeConfiguration(e.Data).Servers
		}
		return true
	})
	return len(slices.DeleteFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })) == 1
}

func putBack(choose copyChoice, flagged bool) func(*world, *machine) {
	return func(w *world, m *machine) {
		w.kill(m)
		w.rewind(m, choose, flagged)
		w.start(m)
	}
}

// putBackInOutage starts an old copy well before the intact nodes.
func putBackInOutage(flagged bool) func(*world, *machine) {
	return func(w *world, m *machine) {
		all := w.machinesOn(m.shard)
		w.kill(all...)
		w.rewind(m, oldest, flagged)
		w.start(m)
		time.Sleep(8 * time.Second)
		w.start(all...)
	}
}

// putBackMajority starts old copies of all main nodes but one, which returns only after they have taken writes.
func (w *world) putBackMajority(m *machine) {
	all := w.machinesOn(m.shard)
	w.kill(all...)
	others := without(m.shard.main, m)
	for _, other := range others {
		w.rewind(other, newestCopy, false)
	}
	w.start(others...)
	time.Sleep(15 * time.Second)
	w.set("rejoin", "yes", all...)
	w.start(all...)
}

// addClone adds a machine that is off, with a copy of another's volume.
func (w *world) addClone(m *machine) *machine {
	twin := w.addMachine(m.shard, "node-id", m.String(), "join", m.settings["join"], "witness", m.settings["witness"], "cluster-size", m.settings["cluster-size"],
		"zone", m.settings["zone"], "auto-finalize-upgrade", m.settings["auto-finalize-upgrade"])
	w.stopTheWorld(func() {
		twin.volume = w.copyOf(m.volume)
		twin.volume.rewound = true
		if m.volume.isSoleVoter() {
			w.excuseLocked(m.shard, soleVoterCloned, twin.volume.keys())
		}
	})
	return twin
}

// clone starts a copy of a running node on another machine, and switches that off again later.
func (w *world) clone(m *machine) {
	twin := w.addClone(m)
	time.Sleep(2 * time.Second)
	w.start(twin)
	time.Sleep(12 * time.Second)
	w.kill(twin)
	if w.steps != nil && w.steps.kill.Step != 0 {
		w.excuseHealth("the clone may have passed for the original, which is then the copy")
	}
}

// swap exchanges the volumes of two nodes. If the names stay with the machines, the nodes refuse to start until the
// operator has swapped them back. Otherwise the names follow the volumes, and the nodes have swapped addresses.
func swap(withNames bool) func(*world, *machine) {
	return func(w *world, m *machine) {
		other := without(m.shard.main, m)[0]
		for range 2 {
			w.kill(m, other)
			w.stopTheWorld(func() {
				m.volume, other.volume = other.volume, m.volume
				if withNames {
					m.settings["node-id"], other.settings["node-id"] = other.settings["node-id"], m.settings["node-id"]
				}
			})
			w.start(m, other)
			time.Sleep(8 * time.Second)
		}
		w.followAdviceIfShunning(m, other)
	}
}

// followAdviceIfShunning does what a shunning node advises, if no leader appears: it names the members in the node's
// join, and restarts the node.
//
// A swap gives a volume another host and another join at once. If that join names no member, the node takes itself for
// a clone, and by design calls nobody.
func (w *world) followAdviceIfShunning(machines ...*machine) {
	for _, m := range machines {
		if _, v := w.lookAt(m); v.State == life.Shunning && !w.await(settleLimit, func() bool { return w.someoneLeads(m.shard) }) {
			w.notef("ADVICE to %s, which is %s: name a member in join and restart it", m, v.State)
			w.restartWithJoin(m)
		}
	}
}

// damageAndRejoin damages the file with a node's term and vote, and restarts the node with --rejoin. The operator
// leaves a file of notes in the directory.
func (w *world) damageAndRejoin(m *machine) {
	w.kill(m)
	w.stopTheWorld(func() {
		if m.volume.identity().HasState {
			w.must(os.WriteFile(filepath.Join(m.volume.path, "stable.db"), []byte("damaged"), 0o600))
			m.volume.rewound = true
			w.must(os.WriteFile(m.volume.notesPath(), nil, 0o600))
			m.volume.hasNotes = true
		}
	})
	w.set("rejoin", "yes", m)
	w.start(m)
}

// loseShard gives all nodes of a shard empty volumes.
func (w *world) loseShard(m *machine) {
	w.kill(m.shard.main...)
	for _, m := range m.shard.main {
		w.replaceVolume(m, w.newVolume())
	}
	time.Sleep(2 * time.Second)
	w.start(m.shard.main...)
	w.excuseHealth("a shard is lost")
}
