package nodesim

import (
	"encoding/json"
	"os"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
)

// A node's mark names its data directory, and a simulated directory has another path at each start. So the machine
// carries the mark from one path to the next.

// keepMarkLocked saves the mark that a process has left.
func (w *world) keepMarkLocked(m *machine, p *process) {
	m.mark = nil
	if data, err := os.ReadFile(join.MarkPath(w.configPath(m), p.path)); err == nil && m.keepsMark {
		w.must(json.Unmarshal(data, &m.mark))
	}
}

// bringMarkLocked writes the saved mark for the process that is about to start, and returns the flags that it needs.
func (w *world) bringMarkLocked(m *machine) []string {
	if !m.keepsMark {
		return nil
	}
	w.editFileLocked(m, nil)
	if m.mark != nil {
		m.mark["dir"] = m.volume.path
		data, err := json.Marshal(m.mark)
		w.must(err)
		w.must(os.WriteFile(join.MarkPath(w.configPath(m), m.volume.path), data, 0o600))
	}
	return []string{"--config=" + w.configPath(m)}
}

// bootAllWithoutVolumes cuts the power, and boots all machines without their volumes, with settings that would begin a
// cluster. No node calls them, so only their marks can keep them from it.
func (w *world) bootAllWithoutVolumes(m *machine) {
	all := w.machinesOn(m.shard)
	resume := w.suspendSteps()
	w.stopTheWorld(func() {
		for _, each := range all {
			each.keepsMark = true
		}
	})
	w.restart(all...)
	w.settle()
	w.kill(all...)
	if len(all) > 1 {
		w.set("bootstrap-expect", "3", all...)
	}
	resume()
	for _, each := range all {
		w.unmount(each)
	}
	w.expect(m, life.Expected)
	w.shake(all...)
	time.Sleep(10 * time.Second)
	if w.someoneLeads(m.shard) {
		w.violatef("two clusters: nodes have begun a cluster beside their marks")
	}
	for _, each := range all {
		w.remount(each)
	}
	w.expectEnd(m, asMember)
}
