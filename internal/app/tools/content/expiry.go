package content

import (
	"math"
	"strconv"
	"time"

	"github.com/zeebo/xxh3"
)

const (
	// estimateSlackMillis is the tolerance for a deadline that was computed from a time to live.
	estimateSlackMillis = 1000
	// fieldDeadlinesMax is the number of a hash's deadlines that are kept. More can only be compared exactly.
	fieldDeadlinesMax = 10_000
)

// NoGap is the gap between a deadline and none, or one that cannot be measured.
const NoGap = math.MaxInt64

const (
	byServerClock = "its deadlines are estimated from times to live, and compared to within a second"
	byOwnClock    = "its deadlines are estimated from times to live and this machine's clock, and compared to within a second"
)

// fieldDeadlines are those of a hash.
type fieldDeadlines struct {
	count  int
	first  int64            // the earliest
	sum    xxh3.Uint128     // their share of the value's checksum
	byName map[uint64]int64 // by the checksum of the field's name
}

func (v *Value) addFieldDeadline(field string, deadline int64) {
	d := &v.fields
	d.sum = plus(d.sum, v.add("expiry("+field+")", formatTime(deadline)))
	if d.count++; d.count == 1 || deadline < d.first {
		d.first = deadline
	}
	if d.byName == nil {
		d.byName = map[uint64]int64{}
	}
	if d.count <= fieldDeadlinesMax {
		d.byName[xxh3.HashString(field)] = deadline
	}
}

// FirstDeadline returns when the key, or the first of its fields, expires. It is 0 if none does.
func (v Value) FirstDeadline() int64 {
	if v.fields.count > 0 && (v.ExpireAt == 0 || v.fields.first < v.ExpireAt) {
		return v.fields.first
	}
	return v.ExpireAt
}

// HasLapsed reports whether the key, or one of its fields, has expired by a time.
func (v Value) HasLapsed(timeMilli int64) bool {
	first := v.FirstDeadline()
	return first != 0 && first <= timeMilli
}

func (d fieldDeadlines) gap(o fieldDeadlines) (millis int64) {
	if d.sum == o.sum {
		return 0
	}
	if d.count != o.count || len(d.byName) < d.count {
		return NoGap
	}
	for name, deadline := range d.byName {
		millis = max(millis, gapBetween(deadline, o.byName[name]))
	}
	return millis
}

func gapBetween(a, b int64) int64 {
	if (a == 0) != (b == 0) {
		return NoGap
	}
	return max(a-b, b-a)
}

// ExpiryGap returns the largest distance in milliseconds between two deadlines of the keys or of their fields. It
// reports false unless both keys were read and hold the same apart from those.
func (v Value) ExpiryGap(o Value) (millis int64, sameOtherwise bool) {
	if !v.hasTypeOf(o) || minus(v.sumBeside(o), v.fields.sum) != minus(o.sumBeside(v), o.fields.sum) {
		return NoGap, false
	}
	return max(v.keyGap(o), v.fields.gap(o.fields)), true
}

// keyGap is the distance between the deadlines of two keys, or 0 if an estimate explains it.
func (v Value) keyGap(o Value) int64 {
	gap := gapBetween(v.ExpireAt, o.ExpireAt)
	if (v.estimate != "" || o.estimate != "") && gap <= estimateSlackMillis {
		return 0
	}
	return gap
}

// deadlineKinds is a choice among the deadlines of keys and those of fields.
type deadlineKinds struct{ ofKeys, ofFields bool }

// deadlinesLacking returns the kinds of which a database surely has none. Only a state machine can tell that.
func deadlinesLacking(s Server, db int) deadlineKinds {
	if s, ok := s.(*machineServer); ok {
		for _, counts := range s.machine.Keyspaces() {
			if counts.DB == db {
				return deadlineKinds{ofKeys: counts.Expires == 0, ofFields: counts.FieldExpires == 0}
			}
		}
	}
	return deadlineKinds{}
}

func (r *reading) readDeadline() {
	if !r.queue.lacks.ofKeys {
		r.askOr(r.setDeadline, r.estimateDeadline, "PEXPIRETIME", r.key)
	}
}

func (r *reading) setDeadline(v reply) {
	const noSuchKey = -2
	if v.Int == noSuchKey {
		r.Err = ErrChanged
	}
	r.ExpireAt = max(v.Int, 0)
}

// estimateDeadline is for a server before Redis 7.0, whose TIME a read-only user may not call either.
func (r *reading) estimateDeadline(reply) {
	countFrom := func(now time.Time, how string) {
		if r.ExpireAt != 0 {
			r.ExpireAt += now.UnixMilli()
			r.estimate = how
		}
	}
	r.askOr(r.setDeadline, nil, "PTTL", r.key)
	r.askOr(func(now reply) {
		seconds, _ := strconv.ParseInt(at(now, 0).Text(), 10, 64)
		micros, _ := strconv.ParseInt(at(now, 1).Text(), 10, 64)
		countFrom(time.Unix(seconds, micros*1000), byServerClock)
	}, func(reply) { countFrom(time.Now(), byOwnClock) }, "TIME")
}
