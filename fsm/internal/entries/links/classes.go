package links

import "github.com/redoubtdb/redoubt/internal/base/contract/link"

// The reply to a pop may be the only copy of a job, and a node cannot keep all replies. So each reply belongs to a
// class, and the classes have ranks: writes come before reads, and small replies before large ones.
//
// The bound of a class covers that class together with all classes above it. When a bound is exceeded, the oldest
// replies of the bound's own class go. So a class can use the room that the classes above it leave, but can never take
// room from them. The difference between two bounds is room that the lower class always has. Without that room, the
// small replies of idle links could fill the store for a minute, and no large reply would be kept.
//
// For example, a node with 512 MiB keeps 8 MiB of small writes, and 10 MiB of small and medium writes together. If the
// small ones take 1 MiB, the medium ones have 9 MiB. However many small ones follow, the medium ones keep 2 MiB.
type class int

const (
	smallWrites class = iota
	mediumWrites
	largeWrites
	// hugeWrites has the writes above link.ReplyBytesMax, and those that exceed the share of their batch.
	hugeWrites
	smallReads
	mediumReads
	largeReads
	classCount
)

// The largest records of the small and the medium classes.
const (
	smallBytesMax  = 4 << 10
	mediumBytesMax = 64 << 10
)

// boundEighths has the bound of each class, in eighths of link.KeptBytesMax.
var boundEighths = [classCount]int{
	smallWrites: 8, mediumWrites: 10, largeWrites: 14, hugeWrites: 24,
	smallReads: 25, mediumReads: 26, largeReads: 28,
}

// classOf returns the class for a record of that size. It returns hugeWrites for a huge read too, which is not kept.
func classOf(bytes int, writes bool) class {
	small := smallReads
	if writes {
		small = smallWrites
	}
	switch {
	case bytes <= smallBytesMax:
		return small
	case bytes <= mediumBytesMax:
		return small + 1
	case bytes <= link.ReplyBytesMax:
		return small + 2
	default:
		return hugeWrites
	}
}

// part is what the store keeps or drops as a whole: the replies of one batch in one class, or a single reply of
// hugeWrites.
type part struct {
	// records is a sequence of { number varint, record with a uvarint length }. In hugeWrites it is the bare record, so
	// that megabytes need not be copied, and number says which.
	records []byte
	number  int64

	owner        *keptReplies
	class        class
	older, newer *part
}

// partOverheadBytes is about the memory of a part without its records.
const partOverheadBytes = 96

func (p *part) bytes() int { return cap(p.records) + partOverheadBytes }

// queue has the parts of one class, in the order of their last replies. Package container/list would cost another
// allocation for each part.
type queue struct {
	oldest, newest *part
	bytes          int
}

// push adds a part as the newest. The capacity of its records must not change until it is removed.
func (q *queue) push(p *part) {
	p.older = q.newest
	if q.newest == nil {
		q.oldest = p
	} else {
		q.newest.newer = p
	}
	q.newest = p
	q.bytes += p.bytes()
}

func (q *queue) remove(p *part) {
	if p.older == nil {
		q.oldest = p.newer
	} else {
		p.older.newer = p.newer
	}
	if p.newer == nil {
		q.newest = p.older
	} else {
		p.newer.older = p.older
	}
	p.older, p.newer = nil, nil
	q.bytes -= p.bytes()
}
