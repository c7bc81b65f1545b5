// Package vouch lets a follower answer a forwarded write after one round trip to the leader (docs/adr/0102).
//
// Among three voters, the leader and one follower are a majority. So an entry of the leader's term is committed as soon
// as both have synced it, and that follower can know so half a round trip before the leader does. To vouch is to tell
// the follower that the leader's disk has the entry. The message is an empty AppendEntries behind the entry, with the
// entry's index as its commit index. Raft accepts that message only in the leader's term, and only if the follower has
// the entry.
//
// The leader does not know whether the message has arrived. So a vouched index is no commit index: the leader neither
// applies, saves nor reports it. But a client may have seen the entry, so each linearizable read waits for it.
//
// A Voucher is safe for concurrent use, and starts no goroutine.
package vouch

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

// Host is the node that leads. No method blocks.
type Host interface {
	// Term returns the period in which the node serves as the leader.
	Term() api.Term
	// CommitIndex is Raft's.
	CommitIndex() uint64
	// ConfigurationIndex returns the index of the log's newest configuration, and ConfigurationChanges counts those.
	ConfigurationIndex() uint64
	ConfigurationChanges() uint64
	// Quorum is that of readindex.Indexer.
	Quorum(term api.Term) (peers []raft.Server, need int, err error)
	// Upgraded reports whether the cluster's level rules out a member of a release without this package.
	Upgraded() bool
	// SenderOf returns the follower that has forwarded an entry, or "".
	SenderOf(e *raft.Log) string
	// SendVouch has a follower apply the entries up to index, once it has synced them.
	SendVouch(follower string, term, index uint64)
}

// Voucher vouches for the entries of a leader.
type Voucher struct {
	Host Host // must be set before the first use

	last atomic.Pointer[position] // is nil before the first vouch
	// forwarded counts the batches that followers are waiting for, and holds those among them that forbid a vouch.
	forwarded, holds atomic.Int64
}

type position struct{ term, index uint64 }

// Begin must be called before a follower's batch is proposed, and End once the leader has its outcome.
//
// The leader checks logins and settings against its applied state, without waiting for a vouched entry. So no follower
// may acknowledge a change of those early. A vouch covers all earlier entries, so such a change holds all vouches back.
func (v *Voucher) Begin(changesAccess bool) { v.count(changesAccess, 1) }

// End takes the argument of Begin.
func (v *Voucher) End(changesAccess bool) { v.count(changesAccess, -1) }

func (v *Voucher) count(changesAccess bool, delta int64) {
	if changesAccess {
		v.holds.Add(delta)
	} else {
		v.forwarded.Add(delta)
	}
}

// Durable must be told of the entries that the leader's disk has just synced, in order and from one goroutine.
func (v *Voucher) Durable(entries []*raft.Log) {
	if v.forwarded.Load() == 0 || v.holds.Load() > 0 {
		return
	}
	term, committed := v.Host.Term(), v.Host.CommitIndex()
	for _, e := range entries {
		if e.Term != term.Number || e.Index <= committed {
			continue
		}
		if follower := v.Host.SenderOf(e); follower != "" && v.Pairs(term, follower) {
			v.last.Store(&position{e.Term, e.Index}) // This comes first, so that no read misses what a client has seen.
			v.Host.SendVouch(follower, e.Term, e.Index)
		}
	}
}

// Index returns the last index that was vouched for in a term, or 0. Each leader begins by committing an entry of its
// own term, which settles all that was vouched for earlier.
func (v *Voucher) Index(term uint64) uint64 {
	if last := v.last.Load(); last != nil && last.term == term {
		return last.index
	}
	return 0
}

// Repeat lets a follower that is about to read apply what has been vouched for to another follower.
func (v *Voucher) Repeat(term api.Term, follower string) {
	if index := v.Index(term.Number); index > v.Host.CommitIndex() && v.Pairs(term, follower) {
		v.Host.SendVouch(follower, term.Number, index)
	}
}

// Pairs reports whether the leader still serves term, and is a majority of a settled configuration together with the
// follower.
func (v *Voucher) Pairs(term api.Term, follower string) bool {
	// Raft adopts a configuration a moment after the log has it, so the voters are current only if none is under way.
	changes := v.Host.ConfigurationChanges()
	settled := v.Host.ConfigurationIndex() <= v.Host.CommitIndex()
	peers, need, err := v.Host.Quorum(term)
	if err != nil || !term.Serving() || !settled || changes != v.Host.ConfigurationChanges() {
		return false
	}
	votes := slices.ContainsFunc(peers, func(s raft.Server) bool { return string(s.ID) == follower })
	return need == 1 && votes && v.Host.Upgraded()
}
