package simdisk

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
)

// errNotFound has the text that raft compares with.
var errNotFound = errors.New("not found")

// diskStable implements raft.StableStore. Raft panics if it cannot write its term, which would end the test. A server
// exits before that. Here a failed write blocks until the process is killed, unless the node is still opening.
type diskStable struct{ d *Disk }

func (s diskStable) Set(key, val []byte) error {
	if string(key) == poison.RecordKey { // The state machine may be locked, and virtual time cannot pass then.
		s.d.mu.Lock()
		defer s.d.mu.Unlock()
		s.d.failed = s.d.failed || s.d.applyMark.failed.Load()
		if s.d.failed && !s.d.orphan {
			return ErrDisk
		}
		s.d.stable[poison.RecordKey] = bytes.Clone(val)
		return nil
	}
	if changes := s.d.stageStable(string(key), bytes.Clone(val)); changes != nil {
		return s.d.setStable(changes)
	}
	return nil
}

// Raft writes a vote in two calls (hashicorp/raft #661). As in package storage, both keys are written atomically by the
// second.
const (
	voteTerm      = "LastVoteTerm"
	voteCandidate = "LastVoteCand"
)

// stageStable returns the pairs that a Set must write, or nil if the write is deferred.
func (d *Disk) stageStable(key string, val []byte) map[string][]byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	if key == voteTerm {
		d.pendingVoteTerm = val
		return nil
	}
	changes := map[string][]byte{key: val}
	if key == voteCandidate && d.pendingVoteTerm != nil {
		changes[voteTerm], d.pendingVoteTerm = d.pendingVoteTerm, nil
	}
	return changes
}

func (d *Disk) setStable(changes map[string][]byte) error {
	err := d.write("a vote", func(d *Disk) error { maps.Copy(d.stable, changes); return nil })
	if err != nil && d.Starting.Load() {
		if changes["CurrentTerm"] != nil {
			return nil // Raft may run already. It can store no vote or entry in that term, and the start fails.
		}
		return err
	}
	for err != nil && !d.isOrphan() {
		time.Sleep(orphanPoll)
	}
	return nil
}

const orphanPoll = 10 * time.Millisecond

func (d *Disk) isOrphan() bool { return load(&d.mu, &d.orphan) }

func (s diskStable) Get(key []byte) ([]byte, error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	v, ok := s.d.stable[string(key)]
	if string(key) == voteTerm && s.d.pendingVoteTerm != nil {
		v, ok = s.d.pendingVoteTerm, true
	}
	if !ok {
		return nil, errNotFound
	}
	return bytes.Clone(v), nil
}

func (s diskStable) SetUint64(key []byte, val uint64) error {
	return s.Set(key, fmt.Appendf(nil, "%d", val))
}

func (s diskStable) GetUint64(key []byte) (uint64, error) {
	v, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(v), 10, 64)
}
