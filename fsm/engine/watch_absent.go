package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// From release.LevelFingerprints on, a bucket of State.Created tells which keys were created last:
//
//	| 12 bits: the key before | 12 bits: the last key | 40 bits: a count of creations |
//
// Below it a bucket holds State.Seq as of its last creation. That reads as a count with the fingerprints anyKey, so a
// watch may span the change of level.

const (
	creationCountBits = 40
	creationCountMask = 1<<creationCountBits - 1
	fingerprintBits   = 12
	fingerprintMask   = 1<<fingerprintBits - 1
	fingerprintsKept  = 2
	// anyKey is the fingerprint that matches every key.
	anyKey = 0
)

// fingerprintOf takes bits of a key's hash that do not choose its bucket. It never returns anyKey.
func fingerprintOf(hash uint64) uint64 { return hash/CreationBuckets%fingerprintMask + 1 }

// recordCreation notes a new key. The caller has just raised Seq, so no count exceeds Seq.
func (m *State) recordCreation(bucket int, fingerprint uint64) {
	if m.Level < release.LevelFingerprints {
		m.Created.Set(bucket, m.Seq)
		return
	}
	old := m.Created.Get(bucket)
	fingerprints := (old>>creationCountBits)<<fingerprintBits | fingerprint
	count := (old + 1) & creationCountMask
	m.Created.Set(bucket, fingerprints<<creationCountBits|count)
}

// BreakWatchesOfAbsentKeys acts as if every key had just been created. The caller has raised Seq.
func (m *State) BreakWatchesOfAbsentKeys() {
	for bucket := range CreationBuckets {
		m.recordCreation(bucket, anyKey)
	}
}

// creationCount returns what WATCH records for an absent key. epoch grows whenever keys may have come and gone
// unrecorded, as in a restore, so each of its steps counts for more creations than the fingerprints can explain.
func (m *State) creationCount(bucket int, epoch uint64) uint64 {
	if m.Level < release.LevelFingerprints {
		return epoch + m.Created.Get(bucket)
	}
	return epoch*(fingerprintsKept+1) + m.Created.Get(bucket)&creationCountMask
}

// onlyOthersCreated reports whether w watches an absent key that was surely not among the last n created in its bucket.
func (m *State) onlyOthersCreated(w *command.Watch, n uint64) bool {
	if m.Level < release.LevelFingerprints || w.Version != 0 || n > fingerprintsKept {
		return false
	}
	hash := m.Hash.Sum(w.Key)
	fingerprints := m.Created.Get(creationBucket(hash, w.DB)) >> creationCountBits
	for range n {
		if last := fingerprints & fingerprintMask; last == anyKey || last == fingerprintOf(hash) {
			return false
		}
		fingerprints >>= fingerprintBits
	}
	return true
}
