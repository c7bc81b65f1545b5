package simdisk

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// Covers reports whether the disk's newest snapshot includes index. A lazy disk is exempt and always reports true.
func (d *Disk) Covers(index uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.coversLocked(index)
}

func (d *Disk) coversLocked(index uint64) bool {
	n := len(d.snapshots)
	return d.lazy || n > 0 && d.snapshots[n-1].meta.Index >= index
}

// IsDurable reports whether an entry would survive a crash. Term 0 matches any term.
func (d *Disk) IsDurable(index, term uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.log.synced.Get(index); e != nil && (term == 0 || e.Term == term) {
		return true
	}
	return d.coversLocked(index)
}

// Configurations returns the last two configurations on the disk, newest first.
func (d *Disk) Configurations() []Configuration {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []Configuration
	for _, e := range slices.Backward(d.log.Entries) {
		if e.Type == raft.LogConfiguration {
			out = append(out, Configuration{e.Index, d.Observer.VotersAt(e)})
		}
		if len(out) == 2 {
			return out
		}
	}
	for _, sn := range slices.Backward(d.snapshots) {
		if c := (Configuration{sn.meta.ConfigurationIndex, Voters(sn.meta.Configuration)}); len(out) == 0 ||
			c.Index < out[len(out)-1].Index {
			out = append(out, c)
		}
	}
	return out[:min(2, len(out))]
}

// Voters lists the voters of a configuration.
func Voters(c raft.Configuration) []string {
	var out []string
	for _, sv := range c.Servers {
		if sv.Suffrage == raft.Voter {
			out = append(out, serverid.Name(sv.ID))
		}
	}
	return out
}

// Configuration is the voters of a Raft configuration, and the index of its entry.
type Configuration struct {
	Index  uint64
	Voters []string
}

// Entries returns the log as the process sees it. The caller must not change it.
func (d *Disk) Entries() []*raft.Log { return load(&d.mu, &d.log.Entries) }

// LastIndex returns the last index that the log or a snapshot has.
func (d *Disk) LastIndex() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := d.log.last()
	for _, snapshot := range d.snapshots {
		last = max(last, snapshot.meta.Index)
	}
	return last
}
