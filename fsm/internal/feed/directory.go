package feed

import (
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// Directory has the definitions of the feeds, for those who must not wait for the machine's lock. It is immutable, and
// nil if there are no feeds.
type Directory struct {
	feeds []definition
	// types has the types that each feed holds, and workBytes the sum of definition.workBytes.
	types     []typeMask
	workBytes int64
	shard     string
}

// Directory returns the present definitions.
func (s *Set) Directory() *Directory {
	if s == nil {
		return nil
	}
	hasTypes := func(f *feed, types typeMask) bool { return f.types() == types }
	if s.directory == nil || !slices.EqualFunc(s.feeds, s.directory.types, hasTypes) {
		s.directory = s.describe()
	}
	return s.directory
}

// describe makes a directory. Unlike Directory it changes nothing, so reads may call it.
func (s *Set) describe() *Directory {
	d := &Directory{shard: s.shard}
	for _, f := range s.feeds {
		d.feeds = append(d.feeds, f.definition)
		d.types = append(d.types, f.types())
		d.workBytes += f.workBytes()
	}
	return d
}

func (d *Directory) all() []definition {
	if d == nil {
		return nil
	}
	return d.feeds
}

func (d *Directory) named(name string) (_ definition, exists bool) {
	for _, f := range d.all() {
		if f.Name == name {
			return f, true
		}
	}
	return definition{}, false
}

// Stream returns the name of a feed's stream in this shard, or "" if there is no such feed.
func (d *Directory) Stream(feed string) string {
	if _, exists := d.named(feed); !exists {
		return ""
	}
	return changefeed.StreamName(feed, d.shard)
}

// Commands returns the call of FEED _APPLY that gives another shard each definition.
func (d *Directory) Commands() (all [][]string) {
	for _, f := range d.all() {
		head := []string{"FEED", changefeed.Apply, f.Name, strconv.FormatInt(f.ScanRequest, 10)}
		all = append(all, append(head, f.options()...))
	}
	return all
}
