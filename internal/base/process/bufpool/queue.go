package bufpool

import (
	"math/bits"
	"sync"
)

// Queue is a buffer of bytes that holds no memory while it is empty, so that idle connections cost little. The zero
// value is an empty Queue.
type Queue struct {
	memory *[]byte
	start  int
}

// Pooled memory has sizes that are powers of two.
const (
	pooledBitsMin = 10
	pooledBitsMax = 20
)

var queuePools [pooledBitsMax + 1]sync.Pool

func allocate(size int) *[]byte {
	class := max(bits.Len(uint(size-1)), pooledBitsMin)
	if class <= pooledBitsMax {
		if memory, ok := queuePools[class].Get().(*[]byte); ok {
			return memory
		}
		size = 1 << class
	}
	return new(make([]byte, 0, size))
}

// Bytes returns the contents, which are valid until the next change.
func (b *Queue) Bytes() []byte {
	if b.memory == nil {
		return nil
	}
	return (*b.memory)[b.start:]
}

// Len returns the size of the contents.
func (b *Queue) Len() int { return len(b.Bytes()) }

// Cap returns how much memory the Queue holds.
func (b *Queue) Cap() int {
	if b.memory == nil {
		return 0
	}
	return cap(*b.memory)
}

// Append adds p at the end.
func (b *Queue) Append(p []byte) {
	if len(p) == 0 {
		return
	}
	if len(p) > b.Room() {
		b.move(b.Len() + b.Len()/2 + len(p)) // The spare room keeps the cost of copying linear.
	}
	*b.memory = append(*b.memory, p...)
}

// Room returns how much can be appended without copying the contents.
func (b *Queue) Room() int { return b.Cap() - b.start - b.Len() }

// Reserve prepares for contents of size bytes, and must be followed by Append. It ignores a size that is no more than
// the Queue would grow to by itself, so that many small steps do not each copy the contents.
func (b *Queue) Reserve(size int) {
	if size > b.Len()+max(b.Room(), b.Len()/2) {
		b.move(size)
	}
}

func (b *Queue) move(size int) {
	grown := allocate(size)
	*grown = append(*grown, b.Bytes()...)
	b.Reset()
	b.memory = grown
}

// Discard removes the first n bytes.
func (b *Queue) Discard(n int) {
	b.start += n
	if b.Len() == 0 {
		b.Reset()
	}
}

// Reset empties the Queue.
func (b *Queue) Reset() {
	if size := b.Cap(); size > 0 && size <= 1<<pooledBitsMax {
		*b.memory = (*b.memory)[:0]
		queuePools[bits.Len(uint(size-1))].Put(b.memory)
	}
	*b = Queue{}
}
