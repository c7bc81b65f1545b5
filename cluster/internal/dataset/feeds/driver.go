// Package feeds logs the entries that continue the scans of change feeds, and that drop their records after MAXAGE
// (docs/adr/0059). The state machine decides whether one is due, so a new leader goes on where the last one stopped.
package feeds

import (
	"encoding/json"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// An entry scans busyKeys while clients write, so that it hardly delays them, and up to idleKeys otherwise.
const (
	busyKeys = 256
	idleKeys = 2048
)

// cycleMax ends a Cycle, and so renews its pacer. No scan is urgent, so none should use up the pacer's allowance.
const cycleMax = 30 * time.Second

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
	Pacer   pacer.Host
}

// DueSoon reports whether Cycle will have work before an idle node would call it.
func (d Driver) DueSoon() bool {
	return d.Host.Leading() && d.Machine.FeedsDue(d.Host.LogTime()+tick.Idle.Milliseconds())
}

// Cycle logs entries until none is due. A scan costs every node and the consumers too, so it pauses after each entry
// for a multiple of the time that took, and for longer while writes are strained.
func (d Driver) Cycle() {
	if !d.Host.Leading() || !d.Machine.FeedsDue(d.Host.LogTime()) {
		return
	}
	pace, began := pacer.New(d.Pacer, pacer.Awaited), d.Pacer.Now()
	for keys := busyKeys; d.Host.Leading() && d.Pacer.Now().Sub(began) < cycleMax; pace.Yield() {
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
