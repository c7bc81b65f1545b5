package live

import (
	"slices"
	"strings"
)

// The limits of the queues. They count the bytes of documents, once for each index that waits for them. Indexing a
// megabyte of text takes up to a quarter of a second.
const (
	// QueuedBytesMax is where the queues of all indexes together are full for large writes, which are those that
	// bring LargeWriteBytes or more.
	QueuedBytesMax  = 8 << 20
	LargeWriteBytes = 256 << 10
	// crowdBytesMax is where the queue of one index is full for all writes to its keys. A document counts towards
	// it with at most crowdDocumentBytesMax, so that a few large ones hold up no small write.
	crowdBytesMax         = 4 << 20
	crowdDocumentBytesMax = 128 << 10
)

// load is the size of some queued documents, as it counts towards QueuedBytesMax and towards crowdBytesMax.
// goneBytes is the sum of queued.goneBytes.
type load struct{ bytes, crowdBytes, goneBytes int64 }

func (l *load) add(q queued, times int64) {
	l.bytes += times * q.bytes
	l.crowdBytes += times * min(q.bytes, crowdDocumentBytesMax)
	l.goneBytes += times * q.goneBytes
}

// queue has the keys that wait for one index. The zero queue is empty.
type queue struct {
	keys map[string]queued
	load load
}

type queued struct {
	hash  uint64
	bytes int64
	// goneBytes is what the key took in the keyspace, if it has been deleted and the index still has its document.
	goneBytes int64
}

// put adds a key, which it keeps. A key that is there already counts with the larger of its sizes.
func (q *queue) put(key string, next queued) {
	if q.keys == nil {
		q.keys = map[string]queued{}
	}
	was := q.keys[key]
	next.bytes = max(next.bytes, was.bytes)
	q.keys[key] = next
	q.load.add(was, -1)
	q.load.add(next, 1)
}

func (q *queue) remove(key string) {
	q.load.add(q.keys[key], -1)
	delete(q.keys, key)
	if len(q.keys) == 0 {
		q.keys = nil // A map never shrinks.
	}
}

// filling reports whether the queues are half way to one of their limits, at which writes would wait.
func (s *Set) filling() bool {
	var bytes int64
	for _, e := range s.entries {
		bytes += e.queue.load.bytes + e.taken.bytes
		if e.queue.load.crowdBytes+e.taken.crowdBytes >= crowdBytesMax/2 {
			return true
		}
	}
	return bytes >= QueuedBytesMax/2
}

// Backlog describes the queues of all indexes at the end of a batch. It is immutable.
type Backlog struct {
	// Bytes is the size of what is queued or with a job.
	Bytes int64
	// prefixes has those of each index, and crowded those of the indexes that have reached crowdBytesMax.
	prefixes [][]string
	crowded  []string
}

// Backlog returns nil if there is no index, and the same pointer as long as nothing has changed.
func (s *Set) Backlog() *Backlog {
	if s.catalog == nil {
		return nil
	}
	var next Backlog
	for _, e := range s.entries {
		next.Bytes += e.queue.load.bytes + e.taken.bytes
		if e.queue.load.crowdBytes+e.taken.crowdBytes >= crowdBytesMax {
			next.crowded = append(next.crowded, e.Schema.Prefixes...)
		}
	}
	switch last := s.backlog; {
	case last == nil:
		for _, e := range s.entries {
			next.prefixes = append(next.prefixes, e.Schema.Prefixes)
		}
	case last.Bytes == next.Bytes && slices.Equal(last.crowded, next.crowded):
		return last
	default:
		next.prefixes = last.prefixes
	}
	s.backlog = new(next)
	return s.backlog
}

// Ignores reports whether a write of the given size is neither large nor meets a full queue, whatever its keys are.
func (b *Backlog) Ignores(bytes int) bool {
	return len(b.crowded) == 0 && int64(bytes)*int64(len(b.prefixes)) < LargeWriteBytes
}

// Covering returns how many indexes cover a key, and whether the queue of one of them is full for all writes.
func (b *Backlog) Covering(key string) (indexes int, crowded bool) {
	isPrefix := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	for _, prefixes := range b.prefixes {
		if slices.ContainsFunc(prefixes, isPrefix) {
			indexes++
		}
	}
	return indexes, slices.ContainsFunc(b.crowded, isPrefix)
}

// CoveringAny is Covering for a write whose keys are unknown.
func (b *Backlog) CoveringAny() (indexes int, crowded bool) {
	return len(b.prefixes), len(b.crowded) > 0
}
