package storage

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// snapshotSeqMax bounds the search for a free name among snapshots with the same index and term.
const snapshotSeqMax = 999_999

// snapshotSink writes a snapshot into a temporary directory, which Close renames. It belongs to one goroutine. Only the
// first call of Close or Cancel has an effect.
type snapshotSink struct {
	store *snapshotStore
	dir   dirfd.Path // temporary
	meta  snapshotMeta
	f     *os.File
	buf   *bufio.Writer
	dirty int64 // bytes written to f since its last sync
	done  bool
	err   error // result of the first Close
}

var errSinkDone = errors.New("snapshot sink is closed")

// Create starts a snapshot. It supports only version 1, so it does not need the transport to encode peers.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration,
	confIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("snapshot version %d: only %d is written", version, raft.SnapshotVersionMax)
	}
	k := &snapshotSink{store: s}
	k.meta.Raft = raft.SnapshotMeta{
		Version: version, Index: index, Term: term, Configuration: conf.Clone(), ConfigurationIndex: confIndex,
	}
	if err := s.guard.writeAllowENOSPC(opSnapshotWrite, k.begin); err != nil {
		if k.dir != (dirfd.Path{}) { // begin created it
			s.discard(k.dir)
		}
		return nil, err
	}
	return k, nil
}

func (k *snapshotSink) begin() error {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	m := &k.meta.Raft
	for seq := 0; ; seq++ {
		m.ID = fmt.Sprintf("%020d-%020d-%06d", m.Index, m.Term, seq)
		k.dir = k.store.dir.Join(m.ID + tmpSuffix)
		taken := k.store.dir.Join(m.ID).Exists() || m.ID == k.store.current || k.store.bad[m.ID] != nil
		if taken && seq < snapshotSeqMax {
			continue
		}
		err := k.dir.Mkdir()
		if errors.Is(err, os.ErrExist) && seq < snapshotSeqMax {
			continue
		}
		if err != nil {
			k.dir = dirfd.Path{} // this sink did not create it and must not remove it
			return err
		}
		break
	}
	f, err := openFile(k.dir.Join(snapshotStateName), os.O_CREATE|os.O_EXCL|os.O_WRONLY)
	if err != nil {
		return err
	}
	k.f, k.buf = f, bufio.NewWriterSize(stateWriter{k}, snapshotBufferBytes)
	return nil
}

// stateWriter sits below the sink's buffer. It updates the checksum and the size, and syncs periodically.
type stateWriter struct{ k *snapshotSink }

func (w stateWriter) Write(p []byte) (int, error) {
	k := w.k
	err := k.store.guard.writeAllowENOSPC(opSnapshotWrite, func() error {
		if err := k.store.checkReserve(len(p)); err != nil {
			return err
		}
		if _, err := k.f.Write(p); err != nil {
			return err
		}
		k.meta.StateSum = crc32.Update(k.meta.StateSum, castagnoli, p)
		k.meta.Raft.Size += int64(len(p))
		if k.dirty += int64(len(p)); k.dirty < snapshotSyncBytes {
			startWriteback(k.f) // A log sync then waits behind one buffer, not behind all that the next sync covers.
			return nil
		}
		k.dirty = 0
		return dirfd.Sync(k.f) // No power cut can show this sync, which only shortens the one in finish.
	})
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// ID returns the name under which Open finds the snapshot after Close.
func (k *snapshotSink) ID() string { return k.meta.Raft.ID }

func (k *snapshotSink) Write(p []byte) (int, error) {
	if k.done {
		return 0, errors.Join(errSinkDone, k.err)
	}
	return k.buf.Write(p)
}

// Close makes the snapshot durable and visible, and removes old snapshots. If the disk is full, the snapshot is
// discarded and the directory remains usable.
func (k *snapshotSink) Close() error {
	if k.done {
		return k.err
	}
	k.done = true
	if k.err = k.buf.Flush(); k.err == nil {
		k.err = k.store.guard.writeAllowENOSPC(opSnapshotFinish, k.finish)
	}
	if k.err != nil {
		k.discard()
	}
	return k.err
}

func (k *snapshotSink) finish() error {
	err := dirfd.Sync(k.f)
	if err = errors.Join(err, k.f.Close()); err != nil {
		return err
	}
	data, err := encodeChecksummed(snapshotMetaKind, snapshotMetaVersion, &k.meta)
	if err != nil {
		return err
	}
	if err := writeSynced(k.dir.Join(snapshotMetaName), data); err != nil {
		return err
	}
	if err := syncPath(k.dir); err != nil {
		return err
	}
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	if err := renameDurably(k.dir, k.store.dir.Join(k.ID())); err != nil {
		return err
	}
	k.store.current = max(k.store.current, k.ID())
	k.store.reapLocked(snapshotsRetained)
	return nil
}

func (k *snapshotSink) Cancel() error {
	if k.done {
		return nil
	}
	k.done = true
	k.discard()
	return nil
}

func (k *snapshotSink) discard() {
	_ = k.f.Close() // finish may already have closed it
	k.store.discard(k.dir)
}
