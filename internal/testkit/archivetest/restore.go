package archivetest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// restore checks that a new cluster, into which an entry's moment is restored, has the data of the replay.
func (r *replays) restore(index uint64) error {
	m, _, err := r.reader.Replay(r.ctx, r.timeline, archive.Through(index), archive.Options{})
	if err != nil || m.Import() != nil || m.Slots() != nil && m.Slots().Fenced { // These have no data of their own.
		return err
	}
	expire := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryExpire}) // An extract has no expired keys.
	want, got, extract := sha256.New(), sha256.New(), fsm.Extract{}
	err = cmp.Or(m.Apply(index+1, binary.LittleEndian.AppendUint32(expire, math.MaxInt32), nil), m.WriteRDB(want))
	if s := m.Slots(); s != nil {
		extract.Slots = &s.Owned
	}
	n := newNode()
	n.AppendJSON(fsm.EntryInit, fsm.Genesis{ClusterID: "new", Databases: m.Databases(), Level: m.Level()})
	var file bytes.Buffer
	if _, failed := m.WriteExtract(&file, extract, fsm.BackupMeta{}); err != nil || failed != nil {
		return errors.Join(err, failed)
	}
	for _, op := range []fsm.RestoreOp{fsm.RestoreBegin, fsm.RestorePart, fsm.RestoreEnd} {
		body, err := fsm.AppendRestore(nil, fsm.RestoreStep{Op: op, ID: 1, Bytes: int64(file.Len())})
		if err != nil {
			return err
		}
		if op == fsm.RestorePart {
			body = append(body, file.Bytes()...)
		}
		n.Append(fsm.EntryRestore, body)
	}
	if err := n.Machine.WriteRDB(got); err != nil || bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		return err
	}
	return errors.New("its data have another digest")
}
