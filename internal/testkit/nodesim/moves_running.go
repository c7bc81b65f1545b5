package nodesim

import (
	"bytes"
	"os"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The moves of this file happen to nodes that keep running.

// whileRunning waits for a machine's node, and calls act with its process while the world is stopped. It reports false
// if no node starts there.
func (w *world) whileRunning(m *machine, act func(*process)) (done bool) {
	return w.await(2*restartDelay, func() bool {
		w.stopTheWorld(func() {
			if done = m.nodeLocked() != nil; done {
				act(m.process)
			}
		})
		return done
	})
}

// mountLocked makes the path of a running node lead to another volume, and returns the one that is now hidden.
func (w *world) mountLocked(m *machine, newcomer *volume) (hidden *volume) {
	p, path := m.process, m.volume.path
	hidden = m.volume
	w.moveVolume(hidden, w.newPath())
	w.moveVolume(newcomer, path)
	m.volume = newcomer
	p.newcomerDigest = newcomer.digest()
	w.addFaultLocked(m, "runs in a directory that its path no longer leads to", noticeDirectory, func() bool { return m.process == p })
	return hidden
}

func (w *world) askForSnapshot(m *machine) {
	w.notef("snapshot at %s: %v", m, clusteradmin.Snapshot(w.ctx, w.admin(m)))
}

// endureAndSnapshot also asks a node for a snapshot, so that it has files to create.
func (w *world) endureAndSnapshot(m *machine) {
	w.askForSnapshot(m)
	w.endure(m.shard)
}

// mountLate starts a node before its volume is there, and mounts that under the running node.
func (w *world) mountLate(m *machine) {
	w.unmount(m)
	time.Sleep(2 * time.Second)
	w.pause()
	mounted := w.whileRunning(m, func(*process) {
		last := len(m.unmounted) - 1
		w.shelf = append(w.shelf, w.mountLocked(m, m.unmounted[last]))
		m.unmounted = m.unmounted[:last]
	})
	if !mounted {
		w.remount(m)
		return
	}
	w.endureAndSnapshot(m)
	w.stop(m)
	w.start(m)
}

// unmountRunning takes the volume away from under a node, which leaves an empty directory at its path.
func (w *world) unmountRunning(m *machine) {
	if w.whileRunning(m, func(*process) { m.unmounted = append(m.unmounted, w.mountLocked(m, w.newVolume())) }) {
		w.endureAndSnapshot(m)
		w.remount(m)
	}
}

// swapRunning puts a copy of a node's directory in its place, as an operator does who moves it to a larger disk without
// stopping the node. By the next start the copy is an old one.
func (w *world) swapRunning(m *machine) {
	swapped := w.whileRunning(m, func(*process) {
		w.shelf = append(w.shelf, w.mountLocked(m, w.copyOf(m.volume)))
		m.volume.rewound = true
		m.volume.flagged = true
		w.noteRewoundLocked(m)
	})
	if swapped {
		w.endureAndSnapshot(m)
		w.stop(m)
		w.start(m)
	}
}

// deleteDirectories deletes the data directories of running nodes, or only what is in them, and returns when the nodes
// must have noticed. The writes that they acknowledge until then may be in no file.
func (w *world) deleteDirectories(machines ...*machine) {
	onlyContents := w.random.IntN(2) == 0
	w.destroyDirectories("deleted", func(m *machine) { w.deleteVolume(m.volume, onlyContents) }, machines...)
}

// destroyDirectories is deleteDirectories for any way to destroy them. The next start finds an empty directory.
func (w *world) destroyDirectories(how string, destroy func(*machine), machines ...*machine) {
	began := time.Now()
	for _, m := range machines {
		w.whileRunning(m, func(p *process) {
			w.destroyLocked(func() {
				destroy(m)
				m.volume = w.newVolume()
			})
			p.deleted = true
			w.addFaultLocked(m, "runs in a directory that was "+how, noticeDirectory, func() bool { return m.process == p })
		})
	}
	time.Sleep(noticeDirectory)
	w.stopTheWorld(func() {
		for _, wr := range w.missingLocked(w.keysOnDisksLocked(), time.Now()) {
			if !wr.at.Before(began) {
				w.ledger.destroyed[wr.key] = true
			}
		}
	})
}

func (w *world) deleteRunning(m *machine) {
	w.deleteDirectories(m)
	w.endure(m.shard)
	w.stop(m)
	w.start(m)
}

// overwriteRunning copies an earlier volume of any node over the files of a running one, as an operator does who
// restores it without stopping the node. The operator then follows the manual, and empties the directory.
func (w *world) overwriteRunning(m *machine) {
	source := m.shard.main[w.random.IntN(len(m.shard.main))]
	w.destroyDirectories("overwritten", func(m *machine) {
		if len(source.earlier) == 0 || !source.earlier[0].differsFrom(m.volume) {
			w.deleteVolume(m.volume, true) // The node could not tell the copy from its own files.
			return
		}
		w.must(testenv.CopyOver(source.earlier[0].path, m.volume.path))
	}, m)
	w.endure(m.shard)
	w.stop(m)
	w.start(m)
}

// deleteAllRunning leaves the only copy of the data in the nodes' memory, from where a backup must save it.
func (w *world) deleteAllRunning(m *machine) {
	s := m.shard
	owed := make(keySet)
	w.readShard(s, owed)
	w.deleteDirectories(s.main...)
	w.endure(s)
	if lead := w.newestWrite(s).machine; slices.Contains(s.main, lead) { // It has the most.
		m = lead
	}
	saved, err := w.backUp(m)
	if lacks := len(owed) - len(owed.and(saved)); lacks > 0 && w.undisturbed && len(w.shards) == 1 {
		w.violatef("no backup: that of %s lacks %d writes, which are only in memory (error: %v)", m, lacks, err)
	}
	w.kill(s.main...)
	w.start(s.main...)
	w.excuseHealth("the directories of all voters are lost")
}

// fillDisk leaves no free space on a machine until the operator has made some.
func (w *world) fillDisk(m *machine) {
	w.stopTheWorld(func() {
		m.diskFull.Store(true)
		w.addFaultLocked(m, "has a full disk", noticeFullDisk, m.diskFull.Load)
	})
	w.endure(m.shard)
	m.diskFull.Store(false)
	w.allowCatchingUp(m.shard)
}

// fillAllDisks is a fault that all nodes share.
func (w *world) fillAllDisks(m *machine) {
	others := without(w.machinesOn(m.shard), m)
	for _, other := range others {
		other.diskFull.Store(true)
	}
	w.fillDisk(m)
	for _, other := range others {
		other.diskFull.Store(false)
	}
}

// allowCatchingUp gives a node whose fault has ended the time that the status allows any node to make progress. It
// forgets that fault at once, which would otherwise seem to have lasted if the same one came again.
func (w *world) allowCatchingUp(s *shard) {
	w.stopTheWorld(func() {
		w.forgetEndedFaultsLocked()
		s.catchesUpBy = time.Now().Add(noticeStuck)
	})
}

// storeNothing lets a follower hear the leader's heartbeats but not its entries, as a link does that drops large
// packets.
func (w *world) storeNothing(m *machine) {
	lead := w.leader(m.shard)
	if lead == nil || lead == m {
		return
	}
	w.board.dropLargeWrites(m)
	if w.writeLargeValue(lead) {
		w.stopTheWorld(func() {
			w.addFaultLocked(m, "gets no entries", noticeStuck, func() bool { return w.board.dropsLargeWrites(m) })
		})
		w.endure(m.shard)
	}
	w.board.dropLargeWrites(nil)
	w.allowCatchingUp(m.shard)
}

// applyNothing stalls a node's state machine, while the node goes on storing entries.
func (w *world) applyNothing(m *machine) {
	var stalled *process
	if !w.whileRunning(m, func(p *process) {
		stalled = p
		p.stalled.Store(true)
	}) {
		return
	}
	// Only a node that has something to apply is stuck.
	if w.await(restartDelay, stalled.waitsToApply.Load) {
		w.stopTheWorld(func() {
			w.addFaultLocked(m, "applies nothing", noticeStuck, func() bool { return m.process == stalled && stalled.stalled.Load() })
		})
		w.endure(m.shard)
	}
	stalled.stalled.Store(false)
	w.allowCatchingUp(m.shard)
}

// damage is one bad byte in a file of a running node, whose memory is good.
type damage struct {
	snapshot bool // the byte is in the newest snapshot, and otherwise in an applied entry
	needed   bool // the node leads, and a new node needs that part at once
}

func (d damage) make(w *world, m *machine) {
	s := m.shard
	if lead := w.leader(s); lead != nil {
		w.writeKeys(lead, 10)
	}
	old := w.newestWrite(s).key
	if d.snapshot {
		w.set("trailing-logs", "4", s.main...)
	}
	w.restartAll(m) // No entry is left in memory.
	w.settle()
	if d.snapshot {
		w.askForSnapshot(m)
	}
	if d.needed {
		w.perform(cluster.OpTransfer, m)
	}
	w.whileRunning(m, func(*process) {
		w.destroyLocked(func() { m.volume.damaged = d.flip(w, m.volume, old) })
		w.addFaultLocked(m, "has a damaged file", noticeDamage, func() bool { return m.volume.isDamaged() })
	})
	if d.needed {
		w.lose(without(s.main, m)[1])
	} else {
		w.endure(s)
		w.challenge(s, w.machinesOn(s)) // The repaired files must be good for a start.
	}
	if !w.undisturbed {
		w.excuseHealth("a node that starts on damaged data needs --rejoin")
	}
}

// flip changes a byte of the newest snapshot, or of the entry that has a key. It reports false if there is none.
func (d damage) flip(w *world, v *volume, key string) bool {
	view, err := storage.OpenLiveView(v.path)
	if err != nil {
		return false
	}
	var path string
	if snapshots, _ := view.Snapshots(); d.snapshot && len(snapshots) > 0 {
		path = snapshots[0].Path
	}
	if !d.snapshot {
		_ = view.Log(0, func(e storage.LogEntry) bool { // It may be damaged already.
			if bytes.Contains(e.Data, []byte(key)) {
				path = e.File
			}
			return path == ""
		})
	}
	data, _ := os.ReadFile(path)
	at := bytes.Index(data, []byte(key))
	if at < 0 {
		return false
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	w.must(err)
	_, err = f.WriteAt([]byte{^data[at]}, int64(at))
	w.must(err)
	w.must(f.Close())
	return true
}
