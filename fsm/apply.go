package fsm

import (
	"fmt"
	"math"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Target receives the replies of one proposal, which occupies Units consecutive units of an entry.
type Target struct {
	Units int
	Reply command.Reply
	// Reads, if not nil, are executed between the units, on this node only.
	Reads *command.PipelinedReads
	// OnBlocked is called if the unit blocks; its reply is delivered later (see SetBlockedClients). A call that may
	// block must be its target's only unit.
	OnBlocked func(waiter uint64)
}

// machineBatch implements Batch.
type machineBatch struct{ m *machine }

// Begin locks the machine for applying.
func (m *machine) Begin() machineBatch {
	m.mu.Lock()
	return machineBatch{m}
}

// End unlocks the machine.
func (b machineBatch) End() {
	b.m.publish()
	b.m.mu.Unlock()
}

// Skip advances the applied index past an entry that changes nothing here, such as a Raft configuration change.
func (b machineBatch) Skip(index uint64) { b.m.core.Index = index }

// KeyChanges returns a counter that rises whenever a command modifies or deletes a key. Expiry does not raise it, nor
// does a change that WATCH ignores, such as that of a stream's groups.
func (b machineBatch) KeyChanges() uint64 { return b.m.core.Seq }

// Apply decodes one entry and applies it, unless it was forwarded in an earlier term. Just before that it calls
// targetsOf, if not nil, to learn who on this node receives the replies. After an error (ErrEntryVersion,
// ErrEntryCorrupt, ErrLevel) the node must stop.
func (b machineBatch) Apply(index uint64, data []byte, targetsOf func(EntryHeader) []Target) error {
	h, body, err := DecodeEntry(data)
	if err != nil {
		return b.m.fail(index, err)
	}
	if b.m.outdated(h, body) {
		b.Skip(index)
		return nil
	}
	var targets []Target
	if targetsOf != nil {
		targets = targetsOf(h)
	}
	if err := b.m.apply(index, h, body, targets); err != nil {
		return b.m.fail(index, err)
	}
	b.m.exports.TakeChanges()
	b.m.search.EndEntry(&b.m.core)
	b.m.core.Clean()
	return nil
}

// outdated reports whether an entry must be skipped because it was forwarded in an earlier term. Thanks to this rule, a
// follower that sees a new term start in the log knows that its unapplied writes will never be applied.
func (m *machine) outdated(h EntryHeader, body []byte) bool {
	if h.Kind != EntryForwarded {
		return false
	}
	term, _, _, err := SplitForwarded(body)
	return err == nil && term != m.cluster.terms[0].Term
}

func (m *machine) fail(index uint64, err error) error {
	m.failed = true
	m.exports.Fail(err)
	return fmt.Errorf("apply index %d: %w", index, err)
}

func (m *machine) apply(index uint64, h EntryHeader, body []byte, targets []Target) error {
	m.core.Index = index
	if h.Corrections != m.core.Corrections { // The leader has read its clock before a correction.
		h.Time = 0
	}
	links.Expire(&m.core, h.Time)
	if m.core.Pops.Any() && h.Time > m.core.Now {
		m.core.Pops.Advance(h.Time - m.core.Now)
	}
	m.core.Now = max(m.core.Now, h.Time)
	m.staging.DropIdle(m.core.Now)
	links.LimitReplies(&m.core.Data, m.resources.Load().MemoryLimit)
	m.core.BeginEntry()
	defer m.core.DeliverEvents()
	defer m.core.PropagateEntry()
	defer m.serveFeedReaders()
	switch h.Kind {
	case EntryCalls, EntryCallsOOM:
		return m.applyUnits(body, h, targets)
	case EntryForwarded:
		return m.applyForwarded(body, h, targets)
	case EntryExpire:
		return m.applyExpire(body)
	case EntryTick:
		return nil
	case EntryCompare:
		m.checkpoint.Store(m.snapshotLocked())
		return nil
	case EntryUnblock:
		return m.applyUnblock(body, h.Seed)
	case EntryPutBack:
		return m.applyPutBackEntry(index, body, h)
	case EntryEvict:
		return m.applyEvict(body, h.Seed)
	case EntryImport:
		return m.applyImport(index, body, h.Seed)
	case EntryLevel:
		return m.applyLevel(body)
	case EntryBudget:
		return applyJSON(body, m.applyBudget)
	case EntryFeeds:
		return applyJSON(body, m.applyFeedStep)
	case EntrySlots:
		return m.applySlots(body)
	case EntryMessages:
		return m.applyMessages(body)
	case EntryMail:
		return m.applyMail(body)
	case EntryCorrectTime:
		return applyJSON(body, func(c TimeCorrection) error { m.correctTime(h, c); return nil })
	case EntryRestore:
		return m.applyRestore(index, body)
	}
	return m.applyCluster(h.Kind, index, body)
}

// Apply applies one entry in a batch of its own.
func (m *machine) Apply(index uint64, data []byte, targets []Target) error {
	b := m.Begin()
	defer b.End()
	return b.Apply(index, data, func(EntryHeader) []Target { return targets })
}

func (m *machine) applyForwarded(body []byte, h EntryHeader, targets []Target) error {
	_, denyOOM, units, err := SplitForwarded(body)
	if err != nil {
		return err
	}
	h.Kind = EntryCalls
	if denyOOM {
		h.Kind = EntryCallsOOM
	}
	return m.applyUnits(units, h, targets)
}

func (m *machine) applyUnits(body []byte, h EntryHeader, targets []Target) error {
	m.reader.Reset(&m.core, body)
	tx := &m.writeTx
	tx.Begin(&m.core, h.Seed)
	tx.OOM = h.Kind == EntryCallsOOM
	if h.Kind != EntryPutBack { // It restores acknowledged data.
		m.limitEntry(tx)
	}
	var to receiver
	defer m.stagedUnits.Reset()
	defer m.reader.Release()
	for u := m.reader.Next(&m.core); u != nil; u = m.reader.Next(&m.core) {
		if len(m.staging) > 0 || m.stagedUnits.Active() {
			u = m.stagedUnits.Resolve(u, &m.staging)
		}
		for to.units == to.Units && len(targets) > 0 {
			to = newReceiver(targets[0])
			targets = targets[1:]
			m.runPipelinedReads(&to)
		}
		if to.units == to.Units {
			to = receiver{Target: Target{Units: math.MaxInt, Reply: command.Discard}}
		}
		to.units++
		if tx.Skipped > 0 {
			tx.Skipped--
			continue
		}
		to.nextItem(runningEntry{tx})
		tx.ReplyTo, tx.ProposedHere = to.Reply, h.Origin == m.core.Orphans.Origin
		if err := m.runUnit(tx, u, to.Reply); err != nil {
			return err
		}
		switch {
		case !tx.Blocked:
		case to.OnBlocked != nil:
			to.OnBlocked(m.core.Blocked.Last)
		default:
			m.core.Clients.OnRemoteBlocked(m.core.Blocked.Last, h.Origin)
		}
		m.serveReadyKeys(tx)
		tx.EndUnit()
		if tx.Stopped { // The client's node proposes this unit again, with the units and reads behind it.
			tx.Stopped = false
		} else {
			m.runPipelinedReads(&to)
		}
	}
	m.counters.Add(tx)
	return corruptEntry(m.reader.Err())
}

// serveReadyKeys feeds the changes of the last unit, and retries the blocked calls and reads that wait for them.
func (m *machine) serveReadyKeys(tx *engine.Tx) {
	tx.AppendRecords()
	m.core.ServeBlocked(tx)
	m.serveReads()
}

// serveReads retries the blocked reads whose keys have changed.
func (m *machine) serveReads() {
	if m.core.BlockedReads.Any() {
		m.core.BlockedReads.Serve(m.retryRead)
	}
}

// runUnit executes one call or one transaction from the log. Its effects are propagated as one transaction.
func (m *machine) runUnit(tx *engine.Tx, u *command.Unit, r command.Reply) error {
	if u.Step.Numbered() {
		if r = links.Begin(tx, u, r); r == nil {
			return nil
		}
	}
	m.core.Propagation.Begin()
	err := m.runCalls(tx, u, r)
	m.core.Propagation.End()
	if u.Step.Numbered() {
		links.End(tx)
	}
	return err
}

func (m *machine) runCalls(tx *engine.Tx, u *command.Unit, r command.Reply) error {
	tx.Blocked = false
	if tx.Proxy.Routed && units.Misrouted(tx, u) {
		links.SendElsewhere(tx, u, r)
		return nil
	}
	if units.Refuse(tx, u, lookupLogged, r) {
		return nil
	}
	if !u.Txn {
		tx.Attempt = engine.AttemptFirst
		err := m.runCall(tx, &u.Calls[0], r)
		tx.Attempt = engine.AttemptNone
		return err
	}
	if m.core.Slots != nil && !m.admitTxn(tx, u.Watches, u.Calls, r) {
		return nil
	}
	if !m.core.WatchesHold(u.Watches) {
		r.NullArray()
		return nil
	}
	return m.runTxn(tx, u.Calls, r)
}

// runCall executes one call from the log. An unknown command is fatal: the proposer knew it, so continuing would
// diverge. A missing database is only the client's error, since the client may have selected it before its node learned
// the number of databases.
func (m *machine) runCall(tx *engine.Tx, c *command.Call, r command.Reply) error {
	tx.Caller = nil
	tx.Answers, c.Args = command.CutAnswers(c.Args)
	if user, args, named := acl.CutUser(c.Args); named {
		tx.Caller, c.Args = m.users.PermissionsOf(string(user)), args
	}
	admitted := c.Spec != nil // by admitTxn
	if !admitted {
		c.Spec = m.reader.Lookup(c.Args, lookupLogged)
	}
	if !engine.Executable(c) {
		return ErrEntryVersion
	}
	if m.core.Slots != nil && !admitted && !m.admitCall(tx, c, r) {
		return nil
	}
	if c.DB < 0 || c.DB >= len(m.core.DBs) {
		r.Error(command.ErrDBIndex)
		r.EndCall()
		return nil
	}
	tx.SelectDB(c.DB)
	tx.HasClient = tx.ReplyTo != command.Discard // r may only be recording the reply for a link.
	tx.CountsHits = tx.HasClient && c.Spec.Is(command.ReadOnly)
	readOnly := !tx.Imports && m.cluster.currentImport() != nil // During an import only the source may write.
	tx.Write = !readOnly || allowedDuringImport(tx, c.Spec)
	if readOnly && c.Spec.Is(command.Write) {
		engine.RejectCall(r, command.ErrReadOnly)
		return nil
	}
	if c.Spec.Is(command.NoScript) && c.Spec.Group == "scripting" {
		m.runScripting(tx, c, r)
		return nil
	}
	engine.Run(tx, c, r)
	return nil
}

// allowedDuringImport reports whether a client's command takes effect during an import. Clients can publish and load
// scripts, but their scripts run read-only.
func allowedDuringImport(tx *engine.Tx, spec *command.Spec) bool {
	return spec.Is(command.PubSub) || (spec.Name == "script|load" && tx.HasLevel(release.LevelGuards))
}
