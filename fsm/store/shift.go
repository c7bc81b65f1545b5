package store

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
)

// ShiftTime moves a time in Unix milliseconds. A value that is not positive stands for no time, so it stays as it is,
// and no time becomes one.
func ShiftTime(at, millis int64) int64 {
	if at <= 0 {
		return at
	}
	return max(min(at, math.MaxInt64-max(millis, 0))+millis, 1)
}

// ShiftDeadlines moves the deadlines of all fields.
func (h *Hash) ShiftDeadlines(millis int64) {
	for field := range h.Fields.All() {
		if at := h.Deadline(field); at != 0 {
			h.SetDeadline(field, min(ShiftTime(at, millis), FieldDeadlineMax))
		}
	}
}

// ShiftDeliveries moves the times from which pending entries and consumers count as idle. Nobody could claim an entry
// whose delivery lies in the future.
func (s *Stream) ShiftDeliveries(millis int64) {
	for _, g := range s.Groups.Items() {
		g = s.WritableGroup(g)
		for _, p := range slices.Collect(g.Pending(stream.ID{})) {
			if !p.Released() {
				p.Delivered = ShiftTime(p.Delivered, millis)
				g.Put(p)
			}
		}
		for _, c := range slices.Collect(g.Consumers()) {
			g.PutConsumer([]byte(c.Name), ShiftTime(c.Seen, millis), ShiftTime(c.Active, millis))
		}
	}
}
