package links

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

// class says how important a kept reply is. The reply to a pop may be the only copy of a job, but a node cannot keep
// all replies. So the classes have ranks, and are declared from the highest down: replies to writes rank above replies
// to reads, and small replies above large ones.
//
// Each class has a bound, which limits the memory of that class together with all higher classes. When a bound is
// exceeded, the oldest replies of the bound's own class are dropped. So a class can use the room that the higher
// classes leave free, but can never take room from them.
//
// The bounds grow from each class to the next lower class, and the difference is room that the lower class always has.
// Without that room, the small replies of idle links could fill the store for the minute until those links expire, and
// no large reply would be kept meanwhile.
//
// For example, on a node with 512 MiB the bound of smallWrites is 8 MiB, and the bound of mediumWrites is 10 MiB. If
// the small replies take 1 MiB, the medium replies may take 9 MiB. However many small replies follow, the medium
// replies keep 2 MiB.
type class int

const (
	smallWrites class = iota
	mediumWrites
	largeWrites
	// hugeWrites has two kinds of replies to writes. The first kind is the replies that are larger than
	// link.ReplyBytesMax.
	//
	// The second kind is the overflow from the three classes above. One batch may put only a limited number of bytes
	// into each of those classes (see replyStore.keep). For example, once a long pipeline of SETs has used up its share
	// of smallWrites, its further replies go to hugeWrites, although they are small.
	hugeWrites
	smallReads
	mediumReads
	largeReads
	classCount
)

// These are the sizes of the largest records in the small classes and in the medium classes.
const (
	smallBytesMax  = 4 << 10
	mediumBytesMax = 64 << 10
)

// boundEighths has the bound of each class, in eighths of link.KeptBytesMax. So 8 stands for exactly that many bytes,
// and 24 for three times as many.
var boundEighths = [classCount]int{
	smallWrites: 8, mediumWrites: 10, largeWrites: 14, hugeWrites: 24,
	smallReads: 25, mediumReads: 26, largeReads: 28,
}

// classOf returns the class for a record of the given size. writes says that the record's command may have changed
// data. There is no class for huge replies to reads: classOf returns hugeWrites for them, and the caller must not keep
// them.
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

// part is the piece of memory that the store keeps or drops as a whole. It has all replies of one link's batch that are
// in one class. In hugeWrites, however, each reply is a part of its own.
type part struct {
	// records has the part's records one after another, each as { its number: varint, its length: uvarint, the record
	// }. The number says which reply the record is. The reply to a command has the command's position as its number. An
	// element of a transaction's reply that has a record of its own gets a negative number.
	//
	// A part of hugeWrites is different: records is just the part's one record, with nothing in front of it. Putting a
	// number and a length in front would mean copying a record that may have megabytes.
	records []byte
	// full has the buffers that were filled before records, in the same format. fullLen and fullCap are their sums.
	full             [][]byte
	fullLen, fullCap int
	// number is the number of the one record in a part of hugeWrites. The other classes do not use this field.
	number int64

	owner        *keptReplies
	class        class
	older, newer *part
}

// partOverheadBytes is about the memory of a part without its records.
const partOverheadBytes = 128

func (p *part) bytes() int { return p.fullCap + cap(p.records) + partOverheadBytes }

// makeRoom lets p.records take n more bytes. A part may have many megabytes, and growing one buffer to that size would
// copy each record several times. So a large buffer is left as it is, and the part goes on in another from the pool.
func (p *part) makeRoom(n int) {
	if size := cap(p.records); size > bufpool.KeepBytes && len(p.records)+n > size {
		p.full = append(p.full, p.records)
		p.fullLen += len(p.records)
		p.fullCap += size
		// If a buffer takes four records, at most a quarter of the buffer stays empty.
		p.records = bufpool.Grow(nil, min(max(4*n, 2*bufpool.KeepBytes), bufpool.BytesMax))
	}
	p.records = slices.Grow(bufpool.Regrow(p.records, n), n)
}

// queue lists the parts of one class. The oldest part is the one that has gone longest without a new reply. queue does
// not use container/list, which would cost another allocation for each part.
type queue struct {
	oldest, newest *part
	bytes          int
}

// push adds a part as the newest. q.bytes counts the capacity of p.records, so that capacity must not change until the
// part is removed from the queue.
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
