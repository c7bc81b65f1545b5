package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

const (
	stableName    = "stable.db"
	stableKind    = "stable"
	stableVersion = 1
)

// stableKey is the one key in raft-boltdb's bucket.
var stableKey = []byte("redoubt")

// The keys under which hashicorp/raft v1.7.3 keeps its term and vote.
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
)

// stableValue is one key-value pair of the record. Keys are bytes because JSON strings mangle invalid UTF-8.
type stableValue struct {
	Key   []byte `json:"k"`
	Value []byte `json:"v"`
}

// stableStore implements raft.StableStore. raft-boltdb has neither multi-key transactions nor page checksums, so all
// pairs are stored as one checksummed record under one key. Open reads it once, and reads are served from memory.
//
// Raft persists a vote in two calls, LastVoteTerm and then LastVoteCand (hashicorp/raft #661). A crash in between would
// pair the new term with the old candidate, so the term is held in memory and written together with the candidate. This
// is safe because raft grants the vote only after the second call returns.
type stableStore struct {
	guard       *guard
	path        dirfd.Path
	setHasState func() error // persists Identity.HasState before the first nonzero term is acknowledged
	db          *raftboltdb.BoltStore

	mu              sync.Mutex // guards the fields below
	values          map[string][]byte
	pendingVoteTerm []byte // a LastVoteTerm waiting for its LastVoteCand, or nil
	hasState        bool   // setHasState has succeeded
}

func openStable(path dirfd.Path, g *guard) (*stableStore, error) {
	// A free list that is not stored cannot be corrupted, and rebuilding it at each open is cheap for so small a file.
	db, err := openBolt(path, bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}, false)
	if err != nil {
		return nil, err
	}
	s := &stableStore{guard: g, path: path, db: db, values: make(map[string][]byte)}
	if err := s.load(); err != nil {
		if errors.Is(err, ErrVersion) {
			err = fmt.Errorf("%s: %w", path, err)
		}
		return nil, errors.Join(classify(path, err), recoverPanic(db.Close))
	}
	return s, nil
}

func (s *stableStore) load() error {
	var data []byte
	err := recoverPanic(func() (err error) {
		data, err = s.db.Get(stableKey)
		return err
	})
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	var list []stableValue
	if err := decodeChecksummed(data, stableKind, stableVersion, &list); err != nil {
		return err
	}
	for _, v := range list {
		s.values[string(v.Key)] = v.Value
	}
	return nil
}

// check reads the file as Open would.
func (s *stableStore) check() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := checkBolt(s.path, false); err != nil {
		return err
	}
	return (&stableStore{db: s.db, values: make(map[string][]byte)}).load()
}

// term returns the current term, or 0 if there is none yet.
func (s *stableStore) term() uint64 {
	v, _ := s.GetUint64([]byte(keyCurrentTerm))
	return v
}

// Get returns a copy of the value, or nil if the key is missing.
func (s *stableStore) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if string(key) == keyLastVoteTerm && s.pendingVoteTerm != nil {
		return bytes.Clone(s.pendingVoteTerm), nil
	}
	return bytes.Clone(s.values[string(key)]), nil
}

// GetUint64 returns 0 if the key is missing.
func (s *stableStore) GetUint64(key []byte) (uint64, error) {
	v, err := s.Get(key)
	if err != nil || v == nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("stable key %q: %d bytes, not a number", key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

func (s *stableStore) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// Set persists a pair regardless of the log's fsync mode, except that LastVoteTerm is deferred until the next
// LastVoteCand.
func (s *stableStore) Set(key, val []byte) error {
	if len(key) == 0 || len(key) > stableKeyBytesMax || len(val) > stableValueBytesMax {
		return fmt.Errorf("stable key of %d bytes, value of %d: at most %d and %d",
			len(key), len(val), stableKeyBytesMax, stableValueBytesMax)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.guard.err(); err != nil {
		return err
	}
	if string(key) == keyLastVoteTerm {
		s.pendingVoteTerm = bytes.Clone(val)
		return nil
	}
	next := map[string][]byte{string(key): bytes.Clone(val)}
	if string(key) == keyLastVoteCand && s.pendingVoteTerm != nil {
		next[keyLastVoteTerm] = s.pendingVoteTerm
		s.pendingVoteTerm = nil
	}
	return s.putLocked(next)
}

// putLocked persists the changes. It skips the write if they have no effect, as when raft sets its term at startup.
func (s *stableStore) putLocked(changes map[string][]byte) error {
	all := maps.Clone(s.values)
	maps.Copy(all, changes)
	if len(all) > stableKeysMax {
		return fmt.Errorf("stable store: %d keys: at most %d", len(all), stableKeysMax)
	}
	if maps.EqualFunc(all, s.values, bytes.Equal) {
		return nil
	}
	data, err := encodeStable(all)
	if err != nil {
		return err
	}
	err = s.guard.write(opStable, func() error {
		if err := s.db.Set(stableKey, data); err != nil {
			return fmt.Errorf("%s: %w", s.path, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.values = all
	return s.setHasStateLocked()
}

func (s *stableStore) setHasStateLocked() error {
	term := s.values[keyCurrentTerm]
	if s.hasState || len(bytes.Trim(term, "\x00")) == 0 {
		return nil
	}
	if err := s.setHasState(); err != nil {
		return err
	}
	s.hasState = true
	return nil
}

func encodeStable(values map[string][]byte) ([]byte, error) {
	list := make([]stableValue, 0, len(values))
	for _, k := range slices.Sorted(maps.Keys(values)) {
		list = append(list, stableValue{Key: []byte(k), Value: values[k]})
	}
	return encodeChecksummed(stableKind, stableVersion, list)
}

func (s *stableStore) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return recoverPanic(s.db.Close)
}
