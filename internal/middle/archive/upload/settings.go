package upload

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Announcement returns what a node with this configuration has in its member record. c may be nil.
func Announcement(c *Config) fsm.MemberArchive {
	if c == nil {
		return fsm.MemberArchive{}
	}
	return fsm.MemberArchive{URL: c.URL, Recipients: c.To.String(), RetentionMillis: c.Retention().Milliseconds()}
}

// retention returns the longest one among the members that have this archive, and whose it is. Zero is the longest.
// A member that is down counts too, since its record stays until it is removed. A retention in the log takes the
// place of them all.
func (u *Uploader) retention() (longest time.Duration, of string) {
	if kept, ok := u.node.KeptRetention(); ok {
		return kept, "the cluster"
	}
	self, members := u.node.Members()
	longest, of = u.cfg.Retention(), self.ID
	for _, m := range members {
		d := time.Duration(m.Archive.RetentionMillis) * time.Millisecond
		if m.ID != self.ID && isLonger(d, longest) && samePlace(m.Archive.URL, u.cfg.URL) {
			longest, of = d, m.ID
		}
	}
	return longest, of
}

func isLonger(a, b time.Duration) bool { return b != 0 && (a == 0 || a > b) }

// samePlace reports whether two URLs may name one archive. One service may have several endpoints, so those do not
// count: keeping too much is the safe mistake.
func samePlace(a, b string) bool {
	if a == b {
		return true
	}
	x, errX := objstore.ParseURL(a)
	y, errY := objstore.ParseURL(b)
	return errX == nil && errY == nil && x.Dir == y.Dir && x.Bucket == y.Bucket && x.Prefix == y.Prefix
}

// keyChoice says for whom a leader encrypts. The zero value encrypts nothing.
type keyChoice struct {
	lists []string // different values of archive-recipient
	of    []string // the members that have them
}

// keyChoice returns the node's own recipients, or else those of all other members.
func (u *Uploader) keyChoice() (c keyChoice) {
	self, members := u.node.Members()
	if own := u.cfg.To.String(); own != "" {
		return keyChoice{[]string{own}, []string{self.ID}}
	}
	for _, m := range members {
		if m.ID == self.ID || m.Archive.Recipients == "" {
			continue
		}
		c.of = append(c.of, m.ID)
		if !slices.Contains(c.lists, m.Archive.Recipients) {
			c.lists = append(c.lists, m.Archive.Recipients)
		}
	}
	return c
}

// parse returns all the keys. Post-quantum and classic keys cannot be mixed, so then it returns the first member's. If
// this build can use none of them it fails, rather than let anything be uploaded in the clear.
func (c keyChoice) parse() (archive.Recipients, error) {
	all := strings.Fields(strings.Join(c.lists, " "))
	slices.Sort(all)
	union := strings.Join(slices.Compact(all), " ")
	if len(c.lists) == 1 {
		union = c.lists[0]
	}
	var failure error
	for _, list := range append([]string{union}, c.lists...) {
		to, err := archive.ParseRecipients(list)
		if err == nil {
			return to, nil
		}
		failure = err
	}
	return archive.Recipients{}, fmt.Errorf("archive-recipient of %s: %w", strings.Join(c.of, ", "), failure)
}
