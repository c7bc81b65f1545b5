package feed

import (
	"strconv"

	"github.com/redoubtdb/redoubt/internal/base/changefeed"
)

// Directory has the definitions of the feeds, for those who must not wait for the machine's lock. It is immutable, and
// nil if there are no feeds.
type Directory struct {
	feeds []definition
	shard string
}

// Directory returns the present definitions.
func (s *Set) Directory() *Directory {
	if s == nil {
		return nil
	}
	if s.directory == nil {
		s.directory = &Directory{shard: s.shard}
		for _, f := range s.feeds {
			s.directory.feeds = append(s.directory.feeds, f.definition)
		}
	}
	return s.directory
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
