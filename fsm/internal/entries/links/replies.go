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

// keptReplies are this node's replies to the commands of a link's batch that have run. Each record has a number. For
// the reply to a command, that is the command's position. An element that is kept apart from its transaction's reply
// has a negative number. A reply without a record is lost: it was dropped, or made before a snapshot was loaded.
type keptReplies struct {
	// parts has the part of each class, or nil. The parts of hugeWrites are in huge instead, with the oldest first.
	parts [classCount]*part
	huge  []*part
	// lastElement is the number that was last given to an element, or 0.
	lastElement int64
}

// byNumber returns the records, which are valid until the store changes.
func (k *keptReplies) byNumber() map[int64][]byte {
	records := map[int64][]byte{}
	for _, p := range k.huge {
		records[p.number] = p.records
	}
	for _, p := range k.parts {
		if p == nil {
			continue
		}
		for d := (store.Decoder{Rest: p.records}); len(d.Rest) > 0; {
			number, width := binary.Varint(d.Rest)
			d.Rest = d.Rest[width:]
			records[number] = d.Bytes()
		}
	}
	return records
}

// replay writes the replies to the first count commands, and returns how many replies or elements are lost.
func (k *keptReplies) replay(count uint64, r command.Reply) (lost uint64) {
	records := k.byNumber()
	for position := range int64(count) {
		lost += replay(records[position], records, r)
	}
	return lost
}

// replyStore bounds the replies of all links, by the rules of classes.go.
type replyStore struct {
	// bytesMax is link.KeptBytesMax, from which all bounds are derived.
	bytesMax int
	queues   [classCount]queue
}

// LimitReplies adapts the bounds of the kept replies to the memory that the node may use, which is 0 if it is unknown.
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

// keep keeps a record, or loses it if it is empty. writes says that its command may have changed data. A record above
// link.ReplyBytesMax is taken over, and any other is copied.
//
// A batch has only a share of each class, so that one long pipeline cannot push out the replies of all other links.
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
	return len(k.parts[c].records)
}

// keepTxn keeps the reply to a transaction that may have changed data. Each of its longer elements is kept apart, in
// the class of its own size. So if a transaction reads a large page and pops a small job, the job is as safe as any
// small reply. The page still counts as a write's reply, because LRANGE and LTRIM in one transaction are a pop too.
//
// The record is overwritten. That is safe because a reference is shorter than the element that it replaces.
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
	p.records = bufpool.Regrow(p.records, len(header)+len(record))
	p.records = slices.Grow(p.records, len(header)+len(record))
	p.records = append(p.records, header...)
	p.records = append(p.records, record...)
	q.push(p)
	if q.bytes > before {
		s.trim()
	}
}

func (s *replyStore) addHuge(k *keptReplies, number int64, record []byte) {
	if len(record) <= link.ReplyBytesMax { // The recorder uses its buffer again.
		record = bytes.Clone(record)
	}
	p := &part{records: record, number: number, owner: k, class: hugeWrites}
	k.huge = append(k.huge, p)
	s.queues[hugeWrites].push(p)
	s.trim()
}

// trim restores the bounds, from the top. The classes above are then within a lower bound, so a class that exceeds its
// bound has a part to drop.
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

// drop frees a part. A part of hugeWrites must be the oldest of its link.
func (s *replyStore) drop(p *part) {
	s.queues[p.class].remove(p)
	k := p.owner
	if p.class != hugeWrites {
		k.parts[p.class] = nil
		bufpool.Reset(p.records)
		return
	}
	k.huge[0] = nil
	k.huge = k.huge[1:]
	if len(k.huge) == 0 {
		k.huge = nil
	}
}

// clear forgets the replies of a link. The link keeps its buffers of up to reusedMax bytes for its next batch.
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
