package mux

import "sync"

const (
	// A stream begins with windowBytesMin of credit towards the server, and with windowBytesMax towards the client.
	windowBytesMin = 16 << 10
	windowBytesMax = 4 << 20
	// bulkBytesMin is the size of a frame which shows that its stream could use a larger window.
	bulkBytesMin = windowBytesMin / 4
	// loanDivisor divides what is left of a Budget to get the largest loan. Credit cannot be taken back from a stream
	// that falls idle, so some must be left for later ones.
	loanDivisor = 32
)

// Budget bounds how much the windows of a server's streams grow together.
type Budget struct {
	// Bytes returns the bound. It must not block.
	Bytes func() int64

	mu   sync.Mutex
	lent int64
}

// renew replaces a loan by one between least and most.
func (b *Budget) renew(loan, least, most int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lent -= int64(loan)
	loan = max(least, min(most, int((b.Bytes()-b.lent)/loanDivisor)))
	b.lent += int64(loan)
	return loan
}

// window is how much a stream's peer may send ahead of the reader.
type window struct {
	size int
	// consumed has been read since the last grant, and bulk is set if much input has arrived or waited since then.
	consumed int
	bulk     bool
	budget   *Budget // is nil if the size is fixed
}

// grant adapts the size, and returns the credit that the peer gets for what has been read.
func (w *window) grant(unread int) (credit int) {
	outstanding := w.size - w.consumed
	if w.budget != nil {
		wanted := 0
		if w.bulk {
			wanted = min(16*w.size, windowBytesMax) - windowBytesMin
		}
		w.size = windowBytesMin + w.budget.renew(w.size-windowBytesMin, max(outstanding-windowBytesMin, 0), wanted)
	}
	w.consumed = 0
	w.bulk = unread >= bulkBytesMin
	return w.size - outstanding
}

func (w *window) release() {
	if w.budget != nil {
		w.budget.renew(w.size-windowBytesMin, 0, 0)
	}
}
