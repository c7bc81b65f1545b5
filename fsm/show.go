package fsm

// SetBeforeShow sets a function that is called, with the machine locked, before an entry that is still being applied
// lets a client see anything: an event, the answer to a blocked read, or a replica's stream. Call it before the first
// entry is applied.
func (m *machine) SetBeforeShow(f func()) { m.core.Events.BeforeShow = f }

// Conceal keeps the current entry from clients for good. Reads are refused, blocked reads stay blocked, events and the
// stream of replicas are dropped, and exports of slots fail with cause. The entry still runs to its end, so a Snapshot
// has a whole state. The caller must discard the replies to the entry, and apply no further entry.
//
// Conceal takes no lock. Call it during a Batch, or from the function of SetBeforeShow.
func (m *machine) Conceal(cause error) {
	m.failed, m.core.Events.Concealed = true, true
	m.exports.Fail(cause)
}
