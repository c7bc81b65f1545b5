package fsm

// SetBeforeShow sets a function that is called, with the machine locked, before an entry that is still being applied
// lets a client see anything: an event, the answer to a blocked read, or a replica's stream. Call it before the first
// entry is applied.
func (m *machine) SetBeforeShow(f func()) {
	m.core.Events.BeforeShow, m.core.BlockedReads.BeforeAnswer = f, f
}
