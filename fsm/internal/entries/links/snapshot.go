package links

import (
	"container/list"
	"encoding/binary"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Field is the name of the snapshot's field that has the links. For each link the field has these values:
//
//	{ user  id  batch  position  settled  waiter  flags  used }*
//
// The user is a string, and the other values are uvarints. The links are sorted by user. A user's idle links come
// before the links with a blocked call, and each of the two groups begins with the link that was used least recently.
const Field = "redoubt-links"

// Snapshot is a copy of the replicated state of all links.
type Snapshot []savedLink

type savedLink struct {
	progress
	user string
}

// Save copies the links of a state.
func Save(d *engine.Data) Snapshot {
	t := of(d)
	if t == nil {
		return nil
	}
	s := make(Snapshot, 0, len(t.byID))
	for _, u := range t.users {
		for _, queue := range []*list.List{&u.idle, &u.waiting} {
			for e := queue.Front(); e != nil; e = e.Next() {
				s = append(s, savedLink{e.Value.(*openLink).progress, u.name})
			}
		}
	}
	return s
}

// Write writes the links, if there are any.
func (s Snapshot) Write(w *rdb.Writer) {
	a := snapfile.NewField(w, Field)
	for _, l := range s {
		settled := uint64(0)
		if l.settled {
			settled = 1
		}
		a.Buf = store.AppendString(a.Buf, l.user)
		for _, n := range [...]uint64{l.id, l.batch, l.position, settled, l.waiter, uint64(l.flags), uint64(l.used)} {
			a.Buf = binary.AppendUvarint(a.Buf, n)
		}
		a.FlushIfFull()
	}
	a.Flush()
}

// Load adds the links in one Field of a snapshot to the state. The snapshot's blocked calls must have been loaded
// before, because Load checks that each link's waiter exists.
func Load(data *engine.Data, field []byte) error {
	t := ensure(data)
	for d := (store.Decoder{Rest: field}); len(d.Rest) > 0; {
		userName := string(d.Bytes())
		p := progress{
			id: d.Uvarint(), batch: d.Uvarint(), position: d.Uvarint(), settled: d.Uvarint() != 0, waiter: d.Uvarint(),
			flags: link.Flags(d.Uvarint()), used: int64(d.Uvarint()),
		}
		_, waits := data.Blocked.Waiters.Get(p.waiter)
		malformed := d.Bad || p.id == 0 || p.position > link.CommandsMax || waits != (p.waiter != 0)
		if malformed || t.byID[p.id] != nil || t.byWaiter[p.waiter] != nil || len(t.byID) >= linksMax {
			return snapfile.Corrupt("a link is malformed")
		}
		t.add(userName, p)
	}
	return nil
}
