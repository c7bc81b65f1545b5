// Package patch lets an executor say which part of a value it changes, so that a feed need not repeat the rest.
//
// The executor gets a Patch from engine.Tx.Patch after it has looked the key up and before it stores the value. It must
// then report every change that it makes. All methods do nothing on a nil Patch, which is what an executor gets when no
// feed needs one. They copy their arguments.
package patch

import "strings"

// Patch lists the changes that one unit has made to one value.
type Patch struct {
	// Members are the fields, members or stream IDs that may have changed, or the items added to a Bloom filter.
	Members []string
	Splices []Splice
	Ranges  []Range
	// Added and Removed are the times at which a time series may have got and lost samples. It has a member if its
	// settings have changed.
	Added, Removed []Span
	// Appended has the sample of each span of Added that stands for an append.
	Appended []Sample
	// Calls are for a value that has no parts. The feed itself reports them.
	Calls []Call
	// Lost is set by Lose, and once the changes have outgrown Room. The other fields are then incomplete.
	Lost bool
	// Room is how many more bytes the patches of the unit may take together.
	Room *int64
}

// Splice replaces Removed elements of a list, from index At on, with Inserted.
type Splice struct {
	At, Removed int
	Inserted    []string
}

// Range is the bytes [From, To) of a string.
type Range struct{ From, To int }

// Span is a range of times that includes both ends.
type Span struct{ From, To int64 }

// Sample is a value of a time series.
type Sample struct {
	Time  int64
	Value float64
}

// Call is a command that has changed a value. Args are those after the key.
type Call struct {
	Name string
	Args []string
	// Seed is the state of the random numbers before the call. It matters only if Random is set.
	Random bool
	Seed   uint64
}

// elementBytes is about what a Patch takes for each change, besides its text.
const elementBytes = 24

func (p *Patch) takes(bytes int) bool {
	if p == nil || p.Lost {
		return false
	}
	*p.Room -= int64(bytes) + elementBytes
	p.Lost = *p.Room < 0
	return !p.Lost
}

// Lose reports a change that no patch can describe, so that the whole value is repeated.
func (p *Patch) Lose() {
	if p != nil {
		p.Lost = true
	}
}

// Member reports that an element may have been added, changed or removed.
func (p *Patch) Member(name string) {
	if p.takes(len(name)) {
		p.Members = append(p.Members, strings.Clone(name))
	}
}

// EveryMember calls Member for every step-th name, starting with the first.
func (p *Patch) EveryMember(names [][]byte, step int) {
	for i := 0; p != nil && i < len(names); i += step {
		if p.takes(len(names[i])) {
			p.Members = append(p.Members, string(names[i]))
		}
	}
}

// Remove reports that n elements of a list have been removed from index at on.
func (p *Patch) Remove(at, n int) {
	if n > 0 && p.takes(0) {
		p.Splices = append(p.Splices, Splice{At: at, Removed: n})
	}
}

// Insert reports that an element has been inserted into a list, where it now has the index at.
func (p *Patch) Insert(at int, element []byte) {
	if !p.takes(len(element)) {
		return
	}
	if n := len(p.Splices); n == 0 || p.Splices[n-1].At+len(p.Splices[n-1].Inserted) != at {
		p.Splices = append(p.Splices, Splice{At: at})
	}
	last := &p.Splices[len(p.Splices)-1]
	last.Inserted = append(last.Inserted, string(element))
}

// Bytes reports that the bytes [from, to) of a string may have changed. Zeros that pad the string need no report.
func (p *Patch) Bytes(from, to int) {
	if p.takes(0) {
		p.Ranges = append(p.Ranges, Range{from, to})
	}
}

// AddSamples reports that the samples from one time to another may be new or changed.
func (p *Patch) AddSamples(from, to int64) {
	if p.takes(0) {
		p.Added = append(p.Added, Span{from, to})
	}
}

// AppendSample reports a new last sample. Its span begins after the former one, so that a run of them can be joined.
func (p *Patch) AppendSample(formerLast int64, s Sample) {
	if p.takes(0) {
		p.Added = append(p.Added, Span{min(formerLast+1, s.Time), s.Time})
		p.Appended = append(p.Appended, s)
	}
}

// RemoveSamples reports that the samples from one time to another have been removed.
func (p *Patch) RemoveSamples(from, to int64) {
	if p.takes(0) {
		p.Removed = append(p.Removed, Span{from, to})
	}
}

// Compare reports the differences between two versions of a string.
func (p *Patch) Compare(was string, now []byte) {
	for i := 0; p != nil && i < len(now); i++ {
		from := i
		for i < len(now) && (i >= len(was) || was[i] != now[i]) {
			i++
		}
		if i > from {
			p.Bytes(from, i)
		}
	}
}

// Call reports a command, and gives it its arguments.
func (p *Patch) Call(c Call, args [][]byte) {
	for _, arg := range args {
		if !p.takes(len(arg)) {
			return
		}
		c.Args = append(c.Args, string(arg))
	}
	if p.takes(len(c.Name)) {
		p.Calls = append(p.Calls, c)
	}
}

// Append adds the changes that were made after those of p.
func (p *Patch) Append(later *Patch) {
	p.Members = append(p.Members, later.Members...)
	p.Splices = append(p.Splices, later.Splices...)
	p.Ranges = append(p.Ranges, later.Ranges...)
	p.Added = append(p.Added, later.Added...)
	p.Appended = append(p.Appended, later.Appended...)
	p.Removed = append(p.Removed, later.Removed...)
	p.Calls = append(p.Calls, later.Calls...)
	p.Lost = p.Lost || later.Lost
}
