package outbound

import (
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Raft backs off for up to ten seconds from a follower that keeps declining its messages, and nothing wakes it when
// that follower has room again. The waiting is therefore done here (docs/adr/0074).

const (
	// roomPoll is the time between two looks at a follower that has no room.
	roomPoll = 250 * time.Millisecond
	// declinedBytesPerSecond bounds the traffic of entries that are sent in vain.
	declinedBytesPerSecond = MessageBytesMax
	// snapshotHoldMax is the longest time between two offers of a snapshot. A follower may need one that it declines,
	// because that makes it compact its own log.
	snapshotHoldMax = time.Minute
)

// isDiskFull recognizes a follower's refusal, of which only the text crosses the network.
func isDiskFull(err error) bool {
	return err != nil && strings.Contains(err.Error(), command.ErrDiskFull.Error())
}

// offerEntries calls send for req. If the follower has no room, it pauses and sends req without its entries. The answer
// to that is no failure and acknowledges nothing new, so Raft offers the same entries again at once.
func (ps *pipelines) offerEntries(req *raft.AppendEntriesRequest, send func() error) error {
	transferMark := ps.awakeChanges.Load()
	err := send()
	if !isDiskFull(err) {
		return err
	}
	pause := roomPoll
	for _, e := range req.Entries {
		pause += time.Duration(len(e.Data)) * time.Second / declinedBytesPerSecond
	}
	if !ps.holdBack(pause, req.Term, transferMark) {
		return err
	}
	req.Entries = nil
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry) // What the follower has beyond may differ.
	return send()
}

// holdBack pauses Raft's replication goroutine, and reports whether it may be kept longer. Raft needs it back when the
// term has ended, and for each leadership transfer. transferMark is an earlier value of awakeChanges.
func (ps *pipelines) holdBack(pause time.Duration, term, transferMark uint64) bool {
	if ps.awake.Load() || !lifecycle.Sleep(pause, ps.stopping, nil) {
		return false
	}
	return ps.leads(term) && ps.awakeChanges.Load() == transferMark
}

var errSnapshotHeld = errors.New("the snapshot was not sent, because the follower had no room for it")

// offerSnapshot calls send. If the last offer to that follower has failed, it first waits until the follower has room.
// The first failure thus reaches Raft's log, and the following ones are rare.
func (t *Transport) offerSnapshot(id raft.ServerID, req *raft.InstallSnapshotRequest, send func() error) error {
	transferMark := t.pipelines.awakeChanges.Load()
	for t.failedOffers.has(id) && t.host.LacksRoom(id, req.Size) {
		t.host.ShrinkSnapshot(id)
		// A snapshot that has been replaced takes disk space for as long as Raft has it open.
		if !t.pipelines.holdBack(roomPoll, req.Term, transferMark) || t.host.NewestSnapshot() > req.LastLogIndex {
			return errSnapshotHeld
		}
	}
	err := t.host.SendSnapshot(id, send)
	if err != nil {
		t.failedOffers.add(id)
	}
	return err
}

// failedOffers is the set of followers that have not taken a snapshot within the last snapshotHoldMax.
type failedOffers struct {
	mu sync.Mutex
	at map[raft.ServerID]time.Time
}

func (f *failedOffers) add(id raft.ServerID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at == nil {
		f.at = make(map[raft.ServerID]time.Time)
	}
	f.at[id] = time.Now()
}

func (f *failedOffers) has(id raft.ServerID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.at, func(_ raft.ServerID, at time.Time) bool { return time.Since(at) >= snapshotHoldMax })
	_, found := f.at[id]
	return found
}
