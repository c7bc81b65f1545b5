package feed

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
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

// Growth returns by how many bytes a call would raise the memory that is set aside for feeds.
func (d *Directory) Growth(args [][]byte) int64 {
	if len(args) < 3 || !command.IsWord(args[0], "feed") {
		return 0
	}
	was, exists := d.named(string(args[2]))
	next, err := newDefinition(args[2])
	options := args[3:]
	switch {
	case command.IsWord(args[1], "create") && !exists:
	case command.IsWord(args[1], "alter") && exists:
		next = was
	case command.IsWord(args[1], "_apply") && len(options) > 0:
		options = options[1:]
	default:
		return 0
	}
	if err == nil {
		next, err = next.with(options, anyDatabases, anyLevel)
	}
	if err != nil { // The executor names the fault.
		return 0
	}
	return max(next.MaxBytes-was.MaxBytes, 0)
}

// RefuseOversized returns the body of a proposal in which the calls whose Growth exceeds room are replaced by one that
// replies OOM. The other calls stay, because a follower forwards those of many clients together.
func (d *Directory) RefuseOversized(body []byte, room func() int64) []byte {
	if !mayCallFeed(body) {
		return body
	}
	var units command.UnitReader
	var out []byte
	left, refused := room(), false
	units.Reset(body)
	for u := units.Next(); u != nil; u = units.Next() {
		for i := range u.Calls {
			c := &u.Calls[i]
			if growth := d.Growth(c.Args); growth > max(left, 0) {
				c.Args, refused = [][]byte{[]byte("FEED"), []byte("_OOM")}, true
			} else if growth > 0 {
				// A later call of the same body may alter this feed.
				left, d = left-growth, d.afterGrowth(c.Args[2], growth)
			}
		}
		if u.Txn {
			out = command.AppendTxn(out, u.Watches, u.Calls)
		} else {
			out = command.AppendCall(out, u.Calls[0].DB, u.Calls[0].Args)
		}
	}
	if !refused || units.Err() != nil {
		return body
	}
	return out
}

// afterGrowth returns a directory that is only good for Growth.
func (d *Directory) afterGrowth(name []byte, growth int64) *Directory {
	f, _ := d.named(string(name))
	f.Name, f.MaxBytes = string(name), f.MaxBytes+growth
	return &Directory{feeds: slices.Concat([]definition{f}, d.all())}
}

// mayCallFeed spares other writes the decoding. It looks for the name of the command after its length.
func mayCallFeed(body []byte) bool {
	const name = "feed"
	for {
		at := bytes.IndexByte(body, byte(len(name)))
		if at < 0 {
			return false
		}
		body = body[at+1:]
		if len(body) > len(name) && command.IsWord(body[:len(name)], name) {
			return true
		}
	}
}
