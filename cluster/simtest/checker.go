package simtest

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/cluster/simtest/internal/simdisk"
	"github.com/redoubtdb/redoubt/cluster/simtest/internal/vtime"
)

// checker verifies Raft's safety properties. The network, the disks and the monitor report leaders, entries and digests
// to it, and it flags every observation that contradicts an earlier one. It is safe for concurrent use.
//
// It knows a process by the owner of its disk, so a clone has another name than the original.
type checker struct {
	violation func(format string, args ...any)
	// beforeWrite is called before any disk changes, to check that all entries applied so far are already durable.
	beforeWrite func()
	// onEntry, if set, is called under mu when an entry first appears on a disk or on the network.
	onEntry func(e *raft.Log)

	mu      sync.Mutex
	leaders map[uint64]string // by term
	authors map[uint64]string // by term: the node on which its entries first appeared
	votes   map[ballot]string // the candidate who got it
	entries map[entryID]entryRecord
	applied map[uint64]observation // by index: the term
	digests map[uint64]observation // by index: the digest
	voters  map[entryID][]string   // cache of decoded configuration entries
	// elections has the votes and the configurations of each term, for reports.
	elections map[uint64]election
	counts    Counts
	// lastTerm, if set, is the last term that may have a leader. See Sim.RequireStableLeader.
	lastTerm  uint64
	durableTo uint64 // highest index that Sim.checkDurable has checked
}

// Counts records how much a run has checked, since an invariant that was never exercised proves nothing.
type Counts struct {
	Terms, Entries, Applied, Safe, Answers, Digests, DigestPairs, Installs, Crashes, Fatal, Duplicates int
}

type entryID struct{ index, term uint64 }

// ballot is the one vote that a data directory has in a term. Its copies share it.
type ballot struct {
	instance string
	term     uint64
}

// entryRecord holds an entry's checksum and the term of its predecessor, which is 0 if unknown.
type entryRecord struct {
	sum, prevTerm uint64
	node          string
	synced        []string // instances of the disks that have synced it at any time
}

type observation struct {
	node string
	term uint64
	sum  string
}

func newChecker(note func(string, ...any)) *checker {
	return &checker{
		violation: note, beforeWrite: func() {}, leaders: make(map[uint64]string), authors: make(map[uint64]string), entries: make(map[entryID]entryRecord),
		applied: make(map[uint64]observation), digests: make(map[uint64]observation), voters: make(map[entryID][]string),
		votes: make(map[ballot]string), elections: make(map[uint64]election),
	}
}

// recordSent checks an outgoing AppendEntries. The sender must be the term's only leader (Election Safety). The entries
// need not be on its disk yet (Raft thesis, section 10.2.1), but they count as part of its log (Log Matching).
func (ck *checker) recordSent(node string, req *raft.AppendEntriesRequest) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	ck.recordLeaderLocked(node, req.Term)
	before := req.PrevLogTerm
	for _, e := range req.Entries {
		ck.recordEntryLocked(node, e, before)
		before = e.Term
	}
}

func (ck *checker) recordLeaderLocked(node string, term uint64) {
	switch other := ck.leaders[term]; other {
	case node:
	case "":
		ck.leaders[term] = node
		ck.counts.Terms++
		if ck.lastTerm != 0 && term > ck.lastTerm {
			ck.violation("%s leads term %d, though the leader of term %d was running and in touch with all", node, term, ck.lastTerm)
			ck.lastTerm = term
		}
		if author := ck.authors[term]; author != "" && author != node {
			ck.termViolationLocked(term, "%s leads term %d, of which %s has made entries", node, term, author)
		}
	default:
		ck.termViolationLocked(term, "two leaders of term %d: %s and %s", term, other, node)
	}
}

// recordVote checks that a voter supports one candidate in a term. A second vote seldom makes a second leader, so this
// finds a fault in far fewer runs than recordSent does.
func (ck *checker) recordVote(voter string, b ballot, candidate string) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	if other, voted := ck.votes[b]; voted && other != candidate {
		ck.termViolationLocked(b.term, "%s has voted twice in term %d: for %s and %s", voter, b.term, other, candidate)
	}
	ck.votes[b] = candidate
}

// Stored checks entries that are about to be appended to log (Log Matching).
func (ck *checker) Stored(node string, log simdisk.Extent, entries []*raft.Log) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	var before uint64
	if len(entries) > 0 {
		if e := log.Get(entries[0].Index - 1); e != nil {
			before = e.Term
		}
	}
	for _, e := range entries {
		ck.recordEntryLocked(node, e, before)
		before = e.Term
	}
}

func (ck *checker) recordEntryLocked(node string, e *raft.Log, before uint64) {
	at, now := entryID{e.Index, e.Term}, entryRecord{sum: entrySum(e), prevTerm: before, node: node}
	old, known := ck.entries[at]
	if !known {
		ck.entries[at] = now
		ck.counts.Entries++
		ck.noteConfigurationLocked(node, e)
		ck.recordAuthorLocked(node, e)
		if ck.onEntry != nil {
			ck.onEntry(e)
		}
		return
	}
	if old.sum != now.sum && !poison.IsStandIn(e) {
		ck.termViolationLocked(e.Term, "two entries at index %d of term %d: of %s and %s", e.Index, e.Term, old.node, node)
	}
	if old.prevTerm != 0 && before != 0 && old.prevTerm != before {
		ck.violation("the entry at index %d of term %d follows term %d at %s and term %d at %s",
			e.Index, e.Term, old.prevTerm, old.node, before, node)
	}
	if old.prevTerm == 0 {
		old.prevTerm = before
		ck.entries[at] = old
	}
}

// recordAuthorLocked checks that a new entry first appears on the leader of its term.
func (ck *checker) recordAuthorLocked(node string, e *raft.Log) {
	author := ck.authors[e.Term]
	if author == "" {
		author = ck.leaders[e.Term]
	}
	switch author {
	case node, "":
		ck.authors[e.Term] = node
	default:
		ck.termViolationLocked(e.Term, "the entry at index %d of term %d comes from %s; others of that term from %s",
			e.Index, e.Term, node, author)
	}
}

func entrySum(e *raft.Log) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte{byte(e.Type)})
	_, _ = h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(e.Data))))
	_, _ = h.Write(e.Data)
	_, _ = h.Write(e.Extensions)
	return h.Sum64()
}

// recordApplied checks that all nodes apply the same entry at an index (State Machine Safety).
func (ck *checker) recordApplied(node string, index, term uint64) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	old, known := ck.applied[index]
	if !known {
		ck.applied[index] = observation{node: node, term: term}
		ck.counts.Applied++
	} else if old.term != term {
		ck.violation("index %d was applied as of term %d by %s and as of term %d by %s", index, old.term, old.node, term, node)
	}
}

// recordDigest checks that all state machines have the same digest at an index.
func (ck *checker) recordDigest(node string, index uint64, sum string) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	old, known := ck.digests[index]
	switch {
	case !known:
		ck.digests[index] = observation{node: node, sum: sum}
		ck.counts.Digests++
	case old.sum != sum:
		ck.violation("the state machines of %s and %s differ at index %d", old.node, node, index)
	case old.node != node:
		ck.counts.DigestPairs++
	}
}

func (ck *checker) hasDigest(index uint64) bool {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	_, known := ck.digests[index]
	return known
}

// VotersAt returns the voters of a configuration entry.
func (ck *checker) VotersAt(e *raft.Log) []string {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	at := entryID{e.Index, e.Term}
	v, known := ck.voters[at]
	if !known {
		v = simdisk.Voters(raft.DecodeConfiguration(e.Data))
		ck.voters[at] = v
	}
	return v
}

func (ck *checker) count(f func(c *Counts)) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	f(&ck.counts)
}

const monitorInterval = 100 * time.Millisecond

// digestInterval is longer, because digests would take a quarter of a run's time, and states that differ rarely become
// equal again.
const digestInterval = 4 * monitorInterval

// virtualLimit exceeds the virtual time of any legitimate run, so reaching it means that the run hangs.
const virtualLimit = 3 * time.Hour

// monitor periodically compares what the nodes have applied, until stop is closed.
func (s *Sim) monitor(stop <-chan struct{}) {
	tick := time.NewTicker(monitorInterval)
	defer tick.Stop()
	var seen map[*process]checkProgress
	for {
		select {
		case <-tick.C:
		case <-stop:
			return
		}
		if time.Since(vtime.Start) > virtualLimit {
			now := time.Since(vtime.Start)
			// Panic rather than fail, to get the goroutine dump.
			panic("a simulated run has no end\n" + s.describe() + s.trace.window(now, now))
		}
		seen = s.checkProcesses(seen)
	}
}

// checkProgress holds the last indexes at which a process's entries and digest were checked.
type checkProgress struct{ applied, digested uint64 }

// checkProcesses checks every running process. Digests are expensive, so one is computed only if there is another at
// the same index to compare it with.
func (s *Sim) checkProcesses(before map[*process]checkProgress) map[*process]checkProgress {
	seen, at := make(map[*process]checkProgress), make(map[uint64]int)
	for _, m := range s.Members() {
		if p := m.process(); p != nil {
			s.checkClock(p)
			seen[p] = before[p]
			at[p.node.Machine().Index()]++
		}
	}
	digestsDue := time.Since(vtime.Start)%digestInterval < monitorInterval
	for p, last := range seen {
		index := p.node.Machine().Index()
		if index == 0 || p.killed() || p.node.Failed() != nil {
			continue
		}
		if digestsDue && index != last.digested && (at[index] > 1 || checkerOf(p.disk).hasDigest(index)) {
			var sum string
			if index, sum = p.node.Machine().DigestAt(); sum == "" || p.killed() || p.node.Failed() != nil {
				continue
			}
			checkerOf(p.disk).recordDigest(p.m.ID, index, sum)
			last.digested = index
		}
		s.checkEntries(p, last.applied, index)
		last.applied = index
		seen[p] = last
	}
	return seen
}

// checkEntries records the applied entries in (after, index] that are still in the process's log.
func (s *Sim) checkEntries(p *process, after, index uint64) {
	if p.ep.installing.Load() > 0 {
		return // the log may not have been truncated to match the new snapshot yet
	}
	var l raft.Log
	log := p.disk.Log()
	first, _ := log.FirstIndex()
	for i := max(after+1, first); i <= index; i++ {
		if log.GetLog(i, &l) == nil {
			checkerOf(p.disk).recordApplied(p.m.ID, i, l.Term)
		}
	}
}

func (c Counts) String() string {
	return fmt.Sprintf("%d terms, %d entries, %d applied, %d looks at what is safe, %d answers, %d digests (%d compared), "+
		"%d installs, %d crashes, %d ends by themselves, %d duplicates",
		c.Terms, c.Entries, c.Applied, c.Safe, c.Answers, c.Digests, c.DigestPairs, c.Installs, c.Crashes, c.Fatal, c.Duplicates)
}
