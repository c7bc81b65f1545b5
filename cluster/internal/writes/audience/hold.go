package audience

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Hold keeps messages in the log for subscribers that no poll would find (docs/adr/0097). A proxy's subscriber that has
// lost its node is at no node for a moment, and later fetches what it has missed from the log's messages. Its old node
// usually answers for it. But that node knows nothing of the subscriber after a restart, and is not asked after its
// removal. So both events begin a hold.
//
// Any goroutine may use a Hold. The zero value holds nothing.
type Hold struct {
	mu      sync.Mutex
	until   time.Time
	members []raft.Server
}

// Begin holds messages for link.LoggingTime from now on.
func (h *Hold) Begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.until = time.Now().Add(link.LoggingTime)
}

// Review takes the present members, and reports whether messages must be logged. It keeps the slice. It must be called
// often enough to see each member at least once.
func (h *Hold) Review(members []raft.Server) (holds bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	for _, former := range h.members {
		if !slices.ContainsFunc(members, func(s raft.Server) bool { return s.ID == former.ID }) {
			h.until = now.Add(link.LoggingTime)
		}
	}
	h.members = members
	return now.Before(h.until)
}
