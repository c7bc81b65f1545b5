package links

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

// reusedBytesMax is the largest buffer that a link keeps for its next batch.
const reusedBytesMax = 1 << 10

// keptReplies has the records that this node keeps for one link: the replies to those commands of the link's newest
// batch that have run.
//
// Each record has a number. The number of a command's reply is the command's position. A long element of a
// transaction's reply has a record of its own, and those records are numbered -1, -2 and so on.
//
// If a command has run but has no record, its reply is lost on this node. The reply was too large, or was dropped to
// make room, or the node has loaded a snapshot instead of executing the command.
type keptReplies struct {
	// parts has the link's part in each class, or nil if there is none. A link can have several parts in hugeWrites, so
	// those are in huge instead, with the oldest first.
	parts [classCount]*part
	huge  []*part
	// lastElement is the number that was last given to an element, or 0.
	lastElement int64
}

// byNumber returns all records of the link by their numbers. The records are valid until the replyStore changes.
func (k *keptReplies) byNumber() map[int64][]byte {
	records := map[int64][]byte{}
	for _, p := range k.huge {
		records[p.number] = p.records
	}
	for _, p := range k.parts {
		if p == nil {
			continue
		}
		for _, buf := range append(slices.Clip(p.full), p.records) {
			for d := (store.Decoder{Rest: buf}); len(d.Rest) > 0; {
				number, width := binary.Varint(d.Rest)
				d.Rest = d.Rest[width:]
				records[number] = d.Bytes()
			}
		}
	}
	return records
}

// replay writes the replies to the first count commands of the link's newest batch, and returns how many replies or
// elements are lost.
func (k *keptReplies) replay(count uint64, r command.Reply) (lost uint64) {
	records := k.byNumber()
	for position := range int64(count) {
		lost += replay(records[position], records, r)
	}
	return lost
}

// replyStore limits the memory of the kept replies of all links together, by dropping the oldest records of any class
// that exceeds its bound. Type class has the rules.
type replyStore struct {
	// bytesMax is link.KeptBytesMax, from which all bounds are derived.
	bytesMax int
	queues   [classCount]queue
}

// LimitReplies adapts the bounds of the kept replies to memoryLimit, and drops the replies that no longer fit.
// memoryLimit is the memory that the node may use, or 0 if that is unknown.
func LimitReplies(d *engine.Data, memoryLimit int64) {
	bytesMax := link.KeptBytesMax(memoryLimit)
	if t := of(d); t != nil && t.kept.bytesMax != bytesMax {
		t.kept.bytesMax = bytesMax
		t.kept.trim()
	}
}

func (s *replyStore) bytes() (sum int) {
	for _, q := range s.queues {
		sum += q.bytes
	}
	return sum
}

// keep stores a record of a link under the given number. writes says that the record's command may have changed data.
// What keep does depends on the size of the record:
//
//   - An empty record stands for a reply that was too large to record. Nothing is stored.
//   - A record of up to link.ReplyBytesMax bytes is stored as a copy.
//   - A larger record of a write is stored without a copy, so the caller must not use the record again.
//   - A larger record of a read is not stored.
//
// One long pipeline must not push out the replies of all other links. So in each class but hugeWrites, the records of
// one batch may take only s.bytesMax/link.BatchShare bytes. Beyond that amount, the reply to a write goes to
// hugeWrites, and the reply to a read is lost.
func (s *replyStore) keep(k *keptReplies, number int64, record []byte, writes bool) {
	switch c := classOf(len(record), writes); {
	case len(record) == 0:
	case c != hugeWrites && k.bytesIn(c)+len(record) <= s.bytesMax/link.BatchShare:
		s.appendTo(k, c, number, record)
	case writes:
		s.addHuge(k, number, record)
	}
}

func (k *keptReplies) bytesIn(c class) int {
	if k.parts[c] == nil {
		return 0
	}
	return k.parts[c].fullLen + len(k.parts[c].records)
}

// keepTxn stores the reply to a transaction that may have changed data. record is the whole reply, and elements says
// where in record the long replies of single commands are. Each of those elements gets a record of its own, in the
// class for its own size. The transaction's record gets a reference in the element's place.
//
// The split keeps small replies from being dropped together with large ones. Suppose that a transaction has an LRANGE
// that returns 500 KiB, and an LPOP that returns a small job. The job is then kept for as long as any other small reply
// to a write, even if the reply to LRANGE is dropped.
//
// Every element counts as the reply to a write, even if its own command only reads. Such a reply may still be the only
// copy of its data. For example, an LTRIM in the same transaction may remove the values that LRANGE has returned.
//
// keepTxn builds the shortened record in place, by overwriting record. A reference is shorter than the element that it
// replaces, so no byte is overwritten before it has been read.
func (s *replyStore) keepTxn(k *keptReplies, position int64, record []byte, elements []span) {
	rest, done := record[:0], 0
	for _, e := range elements {
		element := record[e.from:e.to]
		if len(element) > link.ReplyBytesMax {
			element = bytes.Clone(element)
		}
		k.lastElement--
		s.keep(k, k.lastElement, element, true)
		rest = append(rest, record[done:e.from]...)
		rest = appendCall(rest, methodElement, k.lastElement, "")
		done = e.to
	}
	s.keep(k, position, append(rest, record[done:]...), true)
}

func (s *replyStore) appendTo(k *keptReplies, c class, number int64, record []byte) {
	q := &s.queues[c]
	before := q.bytes
	p := k.parts[c]
	if p == nil {
		p = &part{owner: k, class: c}
		k.parts[c] = p
	} else {
		q.remove(p)
	}
	var buf [2 * binary.MaxVarintLen64]byte
	header := binary.AppendVarint(buf[:0], number)
	header = binary.AppendUvarint(header, uint64(len(record)))
	p.makeRoom(len(header) + len(record))
	p.records = append(p.records, header...)
	p.records = append(p.records, record...)
	q.push(p)
	if q.bytes > before {
		s.trim()
	}
}

func (s *replyStore) addHuge(k *keptReplies, number int64, record []byte) {
	if len(record) <= link.ReplyBytesMax { // Such a record is in a buffer that the recorder will reuse.
		record = bytes.Clone(record)
	}
	p := &part{records: record, number: number, owner: k, class: hugeWrites}
	k.huge = append(k.huge, p)
	s.queues[hugeWrites].push(p)
	s.trim()
}

// trim drops the oldest parts of each class until the class is within its bound. A bound limits the memory of its class
// together with all higher classes.
//
// The inner loop never finds its queue empty. trim begins with the highest class, so the classes above the current
// class already fit into their own bound. That bound is smaller than the bound of the current class. So if the current
// bound is exceeded, the current class must still have a part.
func (s *replyStore) trim() {
	above := 0
	for c := range classCount {
		q := &s.queues[c]
		for above+q.bytes > s.bytesMax/8*boundEighths[c] {
			s.drop(q.oldest)
		}
		above += q.bytes
	}
}

// drop removes a part from its queue and from its link. If the part is in hugeWrites, it must be the oldest of its
// link's parts in that class.
func (s *replyStore) drop(p *part) {
	s.queues[p.class].remove(p)
	k := p.owner
	if p.class != hugeWrites {
		k.parts[p.class] = nil
		for _, buf := range p.full {
			bufpool.Reset(buf)
		}
		bufpool.Reset(p.records)
		return
	}
	k.huge[0] = nil
	k.huge = k.huge[1:]
	if len(k.huge) == 0 {
		k.huge = nil
	}
}

// clear forgets all replies of a link. Parts whose buffers have at most reusedMax bytes are only emptied, so that the
// link's next batch can use them again.
func (s *replyStore) clear(k *keptReplies, reusedMax int) {
	for _, p := range &k.parts {
		switch {
		case p == nil:
		case cap(p.records) > reusedMax:
			s.drop(p)
		default:
			p.records = p.records[:0]
		}
	}
	for len(k.huge) > 0 {
		s.drop(k.huge[0])
	}
	k.lastElement = 0
}
