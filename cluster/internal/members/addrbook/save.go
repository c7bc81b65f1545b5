package addrbook

import (
	"log/slog"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
)

// savePeriod is the minimum time between two saves, so that gossip cannot keep the disk busy.
const savePeriod = 100 * time.Millisecond

// SaveLoop saves the book when it changes, until closing is closed. The book only holds hints, so a failure is logged
// and the next change tries again.
func (b *Book) SaveLoop(save func(State) error, log *slog.Logger, closing <-chan struct{}) {
	for {
		select {
		case <-b.Changed():
			if err := save(b.State()); err != nil {
				log.Warn("failed to save the address book", "err", err)
			}
		case <-closing:
			return
		}
		if !lifecycle.Sleep(savePeriod, closing, nil) {
			return
		}
	}
}
