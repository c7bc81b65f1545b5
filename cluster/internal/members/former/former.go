// Package former decides whether a cluster holds every write of a node's former data: the directory that the node left
// behind when it started over. Only then may they be deleted. The package has no state and does no I/O of its own.
//
// An index proves nothing, because a node that was put back from a copy, or recovered, uses the same indexes and even
// the same terms for other entries. What identifies a term is the checksum of one of its commands, which has a time and
// a random seed. Each node keeps such marks, and the last index of each term, beyond its snapshots (rollback.History).
// If both logs have one command of a term in common, one leader wrote that term in both, and Raft's log matching holds:
// they are equal up to the end of the shorter one's part of that term.
//
// The exception is a term that two leaders have used. Raft takes the entries of one for those of the other, and appends
// to them. Such a log begins with one history and goes on with another, so its later entries prove nothing.
//
// For any other log, the proof takes the directory's last write, or the end of its snapshot. It has three results:
//
//	held         the cluster has a later entry in common with the directory, or has that write's term up to its index
//	overwritten  the cluster has that write's term, but a later leader has replaced the end of it
//	unproven     anything else
//
// Overwritten entries were never acknowledged, unless something went back in time. So they count only if the cluster
// is of the same generation, has had the directory as its member and removed it, and if the directory did not know any
// of them to be committed.
//
// For example, a directory ends with a write at entry 260 of term 2. If the cluster's term 2 has the same first command
// and ends at entry 300, the write is held. If that term ends at entry 60, because its first node was put back from a
// copy of that time and went on alone, then the cluster has never removed the directory, and it is kept.
package former

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/members/rollback"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Directory is what can be read of a data directory that is no longer in use.
type Directory struct {
	ClusterID, Instance string
	// Forked is set if its node has found that it has committed entries that the cluster lacks.
	Forked bool
	// Term is the last term that its node has seen.
	Term uint64
	// Committed is an index that it knew to be committed, or 0 if that is unknown.
	Committed uint64
	// SnapshotIndex and SnapshotTerm are those of its newest snapshot.
	SnapshotIndex, SnapshotTerm uint64
	// LoadProgress decodes its progress file.
	LoadProgress func(v any) error
	// Entries passes its log to each, and fails at the first damage.
	Entries func(each func(*raft.Log)) error
}

// Cluster is what a member that has caught up knows of its cluster's committed entries.
type Cluster struct {
	ID string
	// Marks outline the committed entries, up to the last one.
	Marks []rollback.Mark
	// MarkAt returns a committed entry, or the zero Mark if the log no longer has it.
	MarkAt func(index uint64) rollback.Mark
	// Retired reports whether a data directory has been a member, and was removed.
	Retired func(instance string) bool
}

// CheckHeld returns nil if the directory may be deleted. Otherwise the error tells an operator why it is kept.
func CheckHeld(d Directory, c Cluster) error {
	found, damage := compare(d, c)
	last, shared := found.last, found.shared
	if damage != nil { // The log may go on, but only within the last term that its node has seen.
		last = rollback.Mark{Position: rollback.Position{Term: d.Term, Index: noEntry}}
	}
	switch {
	case last.Index == 0:
		return nil
	case found.foreign == noEntry && d.Forked: // Marks are forgotten in time, so the fork could be anywhere.
		return errors.New("its node has stopped at a fork, and it is no longer known which entries differ")
	case found.foreign <= last.Index && found.sharesFrom(found.foreign):
		return fmt.Errorf("its entry %d is of another history than the cluster's", found.foreign)
	case found.sharesFrom(last.Index):
		return nil
	}
	sameTerm := slices.ContainsFunc(shared, func(m rollback.Mark) bool { return m.Term == last.Term })
	end := endOfTerm(c.Marks, last.Term)
	there := c.MarkAt(last.Index)
	// The end of a snapshot has no checksum, and the cluster's log may no longer have the entry.
	canCompare := last.Sum != 0 && there.Position == last.Position
	switch {
	case !sameTerm && damage != nil:
		return fmt.Errorf("it is too damaged to tell which writes it has: %w", damage)
	case !sameTerm:
		return fmt.Errorf("it has writes of term %d, up to entry %d, which are not known to be in the cluster's history",
			last.Term, last.Index)
	case canCompare && there.Sum != last.Sum:
		return fmt.Errorf("its entry %d differs from the cluster's", last.Index)
	case last.Index <= end: // One leader wrote this term in both logs, and the cluster's part of it is no shorter.
		return nil
	case neverAcknowledgedAfter(end, d, c):
		return nil
	}
	return errors.Join(fmt.Errorf("it may have acknowledged writes after entry %d that the cluster lacks", end), damage)
}

// neverAcknowledgedAfter reports whether the directory's entries after end, which the cluster lacks, are the
// uncommitted tail that Raft overwrites after any change of leader. Each condition rules out a way in which they could
// have been committed all the same.
func neverAcknowledgedAfter(end uint64, d Directory, c Cluster) bool {
	// A recovery goes on from a survivor's log, which may lack committed entries. It gives the cluster a new id.
	sameGeneration := d.ClusterID == c.ID
	// A node that has stopped at a fork has seen that the cluster lacks committed entries.
	sawNoFork := !d.Forked
	// A cluster that was put back to a time before the directory joined has never had it as a member, or removed it.
	removed := c.Retired(d.Instance)
	// Without its commit index, the directory cannot testify that the tail was uncommitted.
	knowsCommitIndex := d.Committed > 0
	// A snapshot holds only committed entries, and may be newer than the saved commit index.
	tailUncommitted := max(d.Committed, d.SnapshotIndex) <= end
	return sameGeneration && sawNoFork && removed && knowsCommitIndex && tailUncommitted
}

// noEntry is an index beyond any log.
const noEntry = math.MaxUint64

// comparison is how a directory relates to the cluster.
type comparison struct {
	// last is the directory's last write.
	last rollback.Mark
	// shared are the commands that both have.
	shared []rollback.Mark
	// foreign is the index of the directory's first entry that cannot be in the cluster's log, or noEntry.
	foreign uint64
}

// sharesFrom reports whether both have a command at index or after it.
func (c comparison) sharesFrom(index uint64) bool {
	return slices.ContainsFunc(c.shared, func(m rollback.Mark) bool { return m.Index >= index })
}

func compare(d Directory, c Cluster) (found comparison, damage error) {
	found.foreign = noEntry
	ours := make(map[rollback.Mark]bool)
	for _, m := range c.Marks {
		ours[m] = m.Sum != 0
	}
	note := func(m rollback.Mark) {
		if ours[m] {
			found.shared = append(found.shared, m)
		}
		if slices.ContainsFunc(c.Marks, m.Conflicts) {
			found.foreign = min(found.foreign, m.Index)
		}
	}
	for _, m := range rollback.SavedHistory(d.LoadProgress) {
		note(m)
	}
	last := rollback.Mark{Position: rollback.Position{Term: d.SnapshotTerm, Index: d.SnapshotIndex}}
	damage = d.Entries(func(e *raft.Log) {
		if e.Index <= d.SnapshotIndex { // What precedes a snapshot may never have been committed.
			return
		}
		m := rollback.MarkOf(e)
		note(m)
		if MayWrite(e) {
			last = m
		}
	})
	// The outline has only one command of each term, but the cluster's log may still have this very write.
	ours[last] = last.Sum != 0 && c.MarkAt(last.Index) == last
	note(last)
	found.last = last
	return found, damage
}

func endOfTerm(marks []rollback.Mark, term uint64) (index uint64) {
	for _, m := range marks {
		if m.Term == term {
			index = max(index, m.Index)
		}
	}
	return index
}

// MayWrite reports whether an entry may hold something that was acknowledged to a client. An unknown one may.
func MayWrite(e *raft.Log) bool {
	if e.Type != raft.LogCommand {
		return false
	}
	h, _, err := fsm.DecodeEntry(e.Data)
	if ops := fsm.SettingsOps(e.Data); ops != nil {
		return slices.ContainsFunc(ops, func(op keptsettings.Op) bool { return !op.IsBookkeeping() })
	}
	return err != nil || !h.Kind.IsBookkeeping()
}
