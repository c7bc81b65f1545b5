package jsonpath

import (
	"errors"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/pattern"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
)

// Work is counted in the steps of scripts, which take about 10 ns. Changing a number needs a new cluster level.
const (
	visitSteps  = 4
	lookupSteps = 24 // for a name or an index
	stepBytes   = 16 // are compared in a step

	// A search may take stepsBase, and stepsPerByte of the document, but never more than stepsMax. That allows a few
	// passes over any document, and stops a path that multiplies its matches within moments.
	stepsBase    = 5_000_000
	stepsPerByte = 64
	stepsMax     = 200_000_000
	// MatchesMax limits the values that a path matches.
	MatchesMax = 1 << 20
)

var (
	errWork    = errors.New("ERR the path takes too much work on this document")
	errMatches = errors.New("ERR the path matches too many values")
)

// Search finds the values that a path matches. The zero value is ready, and can be used again.
type Search struct {
	// OnWork, if set, is told of the steps in portions. An error ends the search.
	OnWork func(steps int) error
	// Ranks leads from the root to the current match; see jsonval.Value.At.
	Ranks []int

	root        jsonval.Value
	steps, left int // not yet reported, and still allowed
	patterns    map[string]pattern.Pattern
	err         error
}

// Values returns the values that the path matches, in order.
func (p *Path) Values(root jsonval.Value) (values []jsonval.Value, err error) {
	err = new(Search).Run(p, root, func(v jsonval.Value) bool {
		values = append(values, v)
		return true
	})
	return values, err
}

// Run calls found for each match in order, until that returns false. Its errors are complete replies.
func (s *Search) Run(p *Path, root jsonval.Value, found func(jsonval.Value) (more bool)) error {
	s.root, s.err, s.left = root, nil, stepsBase+stepsPerByte*min(root.Size(), (stepsMax-stepsBase)/stepsPerByte)
	matches := 0
	s.walk(p.segments, root, func(v jsonval.Value) bool {
		if matches++; matches > MatchesMax {
			s.err = errMatches
		}
		return s.spend(visitSteps*len(s.Ranks)) && found(v) // The caller may keep a copy of Ranks.
	})
	s.root, s.patterns = jsonval.Value{}, nil
	s.report()
	return s.err
}

// portionSteps is how much work passes between two checks.
const portionSteps = 10_000

// spend reports whether the search may go on.
func (s *Search) spend(steps int) bool {
	if s.steps += steps; s.steps >= portionSteps {
		s.report()
	}
	return s.err == nil
}

func (s *Search) report() {
	s.left -= s.steps
	switch {
	case s.err != nil:
	case s.left < 0:
		s.err = errWork
	case s.OnWork != nil:
		s.err = s.OnWork(s.steps)
	}
	s.steps = 0
}

// visitor gets each value at the end of a path. It and the functions below return false to end the walk.
type visitor func(jsonval.Value) bool

func (s *Search) walk(path []segment, v jsonval.Value, visit visitor) bool {
	switch {
	case len(path) == 0:
		return s.spend(visitSteps) && visit(v)
	case !s.apply(&path[0], path[1:], v, visit):
		return false
	case !path[0].descends:
		return true
	}
	return s.eachChild(v, func(rank int, child jsonval.Value) bool {
		return !child.IsContainer() || s.enter(rank, path, child, visit)
	})
}

// enter walks on in a child.
func (s *Search) enter(rank int, path []segment, child jsonval.Value, visit visitor) bool {
	s.Ranks = append(s.Ranks, rank)
	more := s.walk(path, child, visit)
	s.Ranks = s.Ranks[:len(s.Ranks)-1]
	return more
}

func (s *Search) eachChild(v jsonval.Value, f func(rank int, child jsonval.Value) bool) bool {
	rank := 0
	for _, child := range v.All() {
		if !s.spend(visitSteps) || !f(rank, child) {
			return false
		}
		rank++
	}
	return true
}

// apply walks the rest of a path from each child of v that seg selects.
func (s *Search) apply(seg *segment, rest []segment, v jsonval.Value, visit visitor) bool {
	switch seg.op {
	case opName:
		child, rank := v.Member(seg.name)
		return s.spend(lookupSteps+len(seg.name)/stepBytes) &&
			(child.Kind() == jsonval.None || s.enter(rank, rest, child, visit))
	case opIndex:
		rank := fromEnd(seg.index, v.Len())
		if !s.spend(lookupSteps) || v.Kind() != jsonval.Array || rank < 0 || rank >= v.Len() {
			return s.err == nil
		}
		_, child := v.At(rank)
		return s.enter(rank, rest, child, visit)
	case opUnion:
		for i := range seg.union {
			if !s.apply(&seg.union[i], rest, v, visit) {
				return false
			}
		}
		return true
	case opSlice:
		return s.spend(lookupSteps) && (v.Kind() != jsonval.Array || s.slice(seg, rest, v, visit))
	case opFilter:
		if !v.IsContainer() { // RedisJSON tests a scalar itself.
			return s.err == nil && (!s.holds(seg.filter, v) || s.walk(rest, v, visit))
		}
	}
	return s.eachChild(v, func(rank int, child jsonval.Value) bool {
		return seg.op == opFilter && !s.holds(seg.filter, child) || s.enter(rank, rest, child, visit)
	})
}

func fromEnd(index, length int) int {
	if index < 0 {
		return index + length
	}
	return index
}

func (s *Search) slice(seg *segment, rest []segment, v jsonval.Value, visit visitor) bool {
	start, stop := max(fromEnd(seg.index, v.Len()), 0), fromEnd(seg.stop, v.Len())
	rank := start
	for _, child := range v.From(min(start, v.Len())) {
		if rank >= stop {
			break
		}
		if !s.spend(visitSteps) || (rank-start)%seg.step == 0 && !s.enter(rank, rest, child, visit) {
			return false
		}
		rank++
	}
	return true
}
