package archive

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Target is a moment to go to. The zero value is the newest; otherwise one field is set.
type Target struct {
	// Time includes all entries up to this log time.
	Time int64
	// Before includes everything before a command.
	Before Position
}

// Through returns the target that includes the entries up to an index.
func Through(index uint64) Target { return Target{Before: Position{Index: index + 1}} }

// String describes the target in a message.
func (to Target) String() string {
	switch {
	case to.Time != 0:
		return FormatTime(to.Time)
	case to.Before.Index != 0:
		return "the moment before " + to.Before.String()
	}
	return "the newest moment"
}

// includes reports whether a replay to the target passes or ends at the point.
func (to Target) includes(index uint64, time int64) bool {
	return (to.Time == 0 || time <= to.Time) && (to.Before.Index == 0 || index < to.Before.Index)
}

// reachedBy reports whether the entries up to a point are all that the target needs.
func (to Target) reachedBy(p Point) bool {
	switch {
	case to.Time != 0:
		return to.Time <= p.Time
	case to.Before.Command > 1:
		return to.Before.Index <= p.Index
	}
	return to.Before.Index != 0 && to.Before.Index-1 <= p.Index
}

var errNoBase = errors.New("the archive has no complete base yet, so it reaches no moment")

// UnreachableError says why a target cannot be reached, and which moments near it can.
type UnreachableError struct {
	Target Target
	// Earlier and Later are the nearest points that work. Their index is 0 if there is none.
	Earlier, Later Point
	// Cause says what is missing or damaged. It is nil if the target is in a gap or outside the archive.
	Cause error
}

// PastEnd reports whether the target is just later than the last entry. The archive cannot tell whether the cluster was
// idle since, or went on without it.
func (e *UnreachableError) PastEnd() bool { return e.Cause == nil && e.Later.Index == 0 }

func (e *UnreachableError) Unwrap() error { return e.Cause }

func (e *UnreachableError) Error() string {
	why := "it is in a gap of the archive"
	switch {
	case e.Cause != nil:
		why = e.Cause.Error()
	case e.Earlier.Index == 0:
		why = "the archive begins later"
	case e.Later.Index == 0:
		why = "the archive ends earlier"
	}
	var near []string
	for _, p := range []Point{e.Earlier, e.Later} {
		if p.Index != 0 {
			near = append(near, p.String())
		}
	}
	works := [...]string{
		"no other moment is known to work", "the nearest moment that works is ", "the nearest moments that work are ",
	}
	return fmt.Sprintf("%s cannot be reached: %s; %s%s", e.Target, why, works[len(near)], strings.Join(near, " and "))
}

// Resolve returns the range that has the target. Otherwise the error is an *UnreachableError, if there is any range.
func (t *Timeline) Resolve(to Target) (Range, error) {
	if len(t.Ranges) == 0 {
		return Range{}, errNoBase
	}
	e := &UnreachableError{Target: to}
	if last := t.Ranges[len(t.Ranges)-1]; !t.Whole() && !to.reachedBy(last.To) {
		e.Earlier = last.To
		e.Cause = fmt.Errorf("entry %d is missing, although the archive goes on to %s, and no base follows it",
			last.To.Index+1, t.End)
		return Range{}, e
	} else if to == (Target{}) {
		return last, nil
	}
	for _, r := range slices.Backward(t.Ranges) {
		switch {
		case !to.includes(r.From.Index, r.From.Time):
			e.Later = r.From
		case to.reachedBy(r.To):
			return r, nil
		default:
			e.Earlier = r.To
			return Range{}, e
		}
	}
	return Range{}, e
}

// baseAfter returns the point of the first base after an index, or the zero point.
func (t *Timeline) baseAfter(index uint64) Point {
	for _, b := range t.Bases {
		if b.Index > index {
			return b.Point
		}
	}
	return Point{}
}
