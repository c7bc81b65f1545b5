package allshards

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// isFeed reports whether a call, or an element of a Catalog, is about a change feed. Its third word is then the name.
func isFeed(args [][]byte) bool { return len(args) > 2 && command.IsWord(args[0], "feed") }

// cutFeeds separates the feeds from the definitions of search, whose names may be the same.
func (c Catalog) cutFeeds() (search, feeds Catalog) {
	for _, d := range c {
		if isFeed(d) {
			feeds = append(feeds, d)
		} else {
			search = append(search, d)
		}
	}
	return search, feeds
}

// feedDifferences returns the calls that make the feeds of have equal to those of want in the names concerned.
func feedDifferences(have, want Catalog, concerns func(name string) bool) (calls [][][]byte) {
	for _, d := range have {
		named := func(other [][]byte) bool { return equal(other[2:3], d[2:3]) }
		if concerns(string(d[2])) && !slices.ContainsFunc(want, named) {
			calls = append(calls, call("FEED", "DROP", string(d[2])))
		}
	}
	for _, d := range want {
		same := func(other [][]byte) bool { return equal(other, d) }
		if concerns(string(d[2])) && !slices.ContainsFunc(have, same) {
			calls = append(calls, d)
		}
	}
	return calls
}
