package engine

import (
	"encoding/binary"

	"github.com/dchest/siphash"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// As in Redis, XACK and the other commands of consumer groups leave the version of a stream as it is, so an ordinary
// watch overlooks them. Whoever reads a whole stream in order to replace or delete it would lose those writes. Such a
// caller therefore adds a fingerprint of the groups to the watch's CreatedSeq. A watch holds if its CreatedSeq is right
// with or without the present fingerprint, so a log entry need not say which kind of watch it has.

// GroupsFingerprint returns the hash of what consumers can change in a watched stream, or 0 for any other key. The hash
// leaves out times and counts of deliveries, because a consumer that only polls must not break a watch.
func (m *State) GroupsFingerprint(w *command.Watch) uint64 {
	if m.Level < release.LevelGroupWatches || w.Version == 0 || w.Version == versionElsewhere {
		return 0
	}
	it := m.At(DBKey{DB: w.DB, Key: store.UnsafeString(w.Key)})
	if it == nil || it.Kind() != store.KindStream {
		return 0
	}
	var sum uint64
	var buf []byte
	add := func(id stream.ID, name string) {
		buf = binary.LittleEndian.AppendUint64(buf[:0], id.Ms)
		buf = binary.LittleEndian.AppendUint64(buf, id.Seq)
		buf = append(buf, name...)
		sum = siphash.Hash(sum, m.Hash.K1, buf)
	}
	s := it.Value().Obj.(*store.Stream)
	add(s.Last, "")
	for g := range s.Groups.Scan {
		add(g.LastDelivered, g.Name)
		for p := range g.Pending(stream.ID{}) {
			add(p.ID, p.Consumer)
		}
	}
	return sum
}
