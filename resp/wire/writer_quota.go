package wire

import (
	"runtime"
	"slices"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// Quota bounds the memory of the large replies that the Writers of a server hold at one time. A short command can ask
// for any amount, so a limit on finished replies would come too late. It is safe for concurrent use.
type Quota struct {
	// Limit returns the bound that applies to a Writer that needs a buffer of the given size. It is called under the
	// state machine's lock.
	Limit func(bytes int) int64
	used  atomic.Int64
}

// share is one Writer's part of a Quota.
type share struct {
	quota *Quota
	bytes int64
}

func (s *share) set(bytes int) {
	if s != nil && s.bytes != int64(bytes) {
		s.quota.used.Add(int64(bytes) - s.bytes)
		s.bytes = int64(bytes)
	}
}

const (
	// unboundedBytesMax is the size of a reply that is never dropped. The error in its place would be no shorter.
	unboundedBytesMax = 256
	// slackBytes leaves room for the headers, nulls and doubles that follow an element, which are written unchecked.
	slackBytes = 64
	// largeBytesMin is the size of a buffer from which garbage may have to make way for it.
	largeBytesMin = 2 << 20
)

// BeginBounded implements command.Bounded.
func (w *Writer) BeginBounded() { w.bounded, w.overflowed = true, false }

// EndBounded implements command.Bounded.
func (w *Writer) EndBounded() (overflowed bool) {
	w.bounded = false
	return w.overflowed
}

// room prepares for an element of n bytes. If it returns false, the element must be dropped.
func (w *Writer) room(n int) bool {
	return len(w.buf)+n+slackBytes <= max(cap(w.buf), bufpool.KeepBytes/2) || w.grow(n+slackBytes)
}

func (w *Writer) grow(n int) bool {
	if len(w.buf)+n <= bufpool.KeepBytes { // append might overshoot the size that can be kept.
		w.buf = append(make([]byte, 0, bufpool.KeepBytes), w.buf...)
		return true
	}
	if w.Quota != nil && !w.claim(len(w.buf)+n) {
		w.copyShared()
		w.buf, w.overflowed = w.buf[:w.began.bytes], true
		return false
	}
	if cap(w.buf) <= bufpool.KeepBytes {
		w.small = w.buf
	}
	if len(w.buf)+n > hugeBufferBytes {
		w.buf = piecewise.Grow(w.buf, n)
	} else {
		if len(w.buf)+n > largeBytesMin {
			heaproom.Make(int64(w.grownSize(len(w.buf) + n)))
		}
		w.buf = slices.Grow(bufpool.Grow(w.buf, n), n)
	}
	w.share.set(cap(w.buf))
	return true
}

// hugeBufferBytes is the largest buffer that is grown in one go.
const hugeBufferBytes = 2 << 20

// ExpectBulks implements command.Presizer.
func (w *Writer) ExpectBulks(texts []string) {
	n := 0
	for _, s := range texts {
		n += len(s) + len("$0\r\n\r\n")
		for rest := len(s); rest >= 10; rest /= 10 {
			n++
		}
	}
	w.room(n)
}

// ExpectBytes says that n bytes are about to be written.
func (w *Writer) ExpectBytes(n int) { w.room(n) }

// grownSize estimates the size of the next buffer.
func (w *Writer) grownSize(need int) int { return max(need, cap(w.buf)+cap(w.buf)/4) }

// claim takes the memory for a buffer of at least need bytes from the quota, in addition to the old buffer's.
func (w *Writer) claim(need int) bool {
	if w.bounded && w.overflowed {
		return false
	}
	if w.share == nil {
		w.share = &share{quota: w.Quota}
		runtime.AddCleanup(w, func(s *share) { s.set(0) }, w.share) // A connection may end without a Reset.
	}
	size := w.grownSize(need)
	if len(w.marks) > 0 { // FillDeferred will make a copy.
		size *= 2
	}
	w.share.set(cap(w.buf) + size)
	if w.bounded && need-w.began.bytes > unboundedBytesMax && w.Quota.used.Load() > w.Quota.Limit(size) {
		w.share.set(cap(w.buf))
		return false
	}
	return true
}
