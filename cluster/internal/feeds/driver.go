// Package feeds logs the entries that continue the scans of change feeds, and that drop their records after MAXAGE
// (docs/adr/0059). The state machine decides whether one is due, so a new leader goes on where the last one stopped.
package feeds

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// An entry scans busyKeys while clients write, so that it hardly delays them, and up to idleKeys otherwise.
const (
	busyKeys = 128
	idleKeys = 2048
)

// Host is the node that drives the feeds.
type Host interface {
	// Leading reports whether the node serves as the leader.
	Leading() bool
	// LogTime returns the timestamp for an entry, in Unix milliseconds.
	LogTime() int64
	// AppendAt logs an entry and waits until it is applied.
	AppendAt(kind fsm.EntryKind, body []byte, stamp int64) error
}

// Driver advances the feeds while its node leads. It is safe for concurrent use.
type Driver struct {
	Host    Host
	Machine *fsm.Machine
}

// DueSoon reports whether Cycle will have work before an idle node would call it.
func (d Driver) DueSoon() bool {
	return d.Host.Leading() && d.Machine.FeedsDue(d.Host.LogTime()+tick.Idle.Milliseconds())
}

// Cycle logs entries until none is due. It has one in flight at a time, so a scan slows down as writes do.
func (d Driver) Cycle() {
	for keys := busyKeys; d.Host.Leading(); {
		stamp, before := d.Host.LogTime(), d.Machine.Index()
		if !d.Machine.FeedsDue(stamp) {
			return
		}
		body, _ := json.Marshal(fsm.FeedStep{Keys: keys}) // It cannot fail.
		if d.Host.AppendAt(fsm.EntryFeeds, body, stamp) != nil {
			return
		}
		if othersWrite := d.Machine.Index() > before+1; othersWrite {
			keys = busyKeys
		} else {
			keys = min(keys+busyKeys, idleKeys)
		}
	}
}
