package fsm

// SetTime sets the timestamp, given in Unix microseconds. Time has its milliseconds, and the last three decimal
// digits of Seed have the rest, which only TIME in a script shows.
func (h *EntryHeader) SetTime(micros int64) {
	h.Time, h.Seed = micros/1000, h.Seed/2000*1000+uint64(micros%1000)
}
