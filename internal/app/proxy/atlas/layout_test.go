package atlas

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// parseView reads the shard's id, and then flags, "gone=ID" or "ID=epoch=slots".
func parseView(text string) *link.Table {
	words := strings.Fields(text)
	v := &link.Table{Self: words[0], Removed: strings.Contains(text, "removed"), Enforced: strings.Contains(text, "enforced")}
	for _, word := range words {
		switch parts := strings.Split(word, "="); len(parts) {
		case 2:
			v.Gone = append(v.Gone, parts[1])
		case 3:
			v.Sharded = true
			v.Shards = append(v.Shards, link.Shard{ID: parts[0], Epoch: uint64(parts[1][0]), Slots: parts[2]})
		}
	}
	return v
}

func TestLayout(t *testing.T) {
	for _, tc := range []struct{ name, views, want string }{
		{"no shards", "A", "false map[A:0-16383]"},
		{"a rehearsal", "A enforced", "true map[A:0-16383]"},
		{"a new shard does not know yet", "A A=1=0-9 B=0=; B", "true map[A:0-9 B:]"},
		{"nor while the first is fenced", "A A=1= B=0=; B", "true map[A: B:]"},
		{"an addition has failed", "A; B A=1=0-9 B=0=", "false map[A:0-16383]"},
		{"a source has released", "B A=1=0-9 B=0=; A A=1=0-4 B=0=5-9", "true map[A:0-4 B:5-9]"},
		{"a source's view is stale", "B A=1=0-4 B=2=5-9; A A=1=0-9 B=0=", "true map[A:0-4 B:5-9]"},
		{"a copy from before the shards", "B A=1=0-4 B=2=5-9; A", "true map[A:0-4 B:5-9]"},
		{"only a removed shard answers", "A removed B=2=0-9", "true map[B:0-9]"},
		{"its view is outdated", "B C=1=0-9; A removed B=2=0-4 D=2=5-9", "true map[C:0-9]"},
		{"another still lists it", "A removed; B A=1=0-4 B=2=5-9", "true map[B:5-9]"},
		{"the removal was missed", "A A=1=0-9 B=0=; B gone=A", "false map[B:0-16383]"},
	} {
		var views []*link.Table
		for text := range strings.SplitSeq(tc.views, ";") {
			views = append(views, parseView(text))
		}
		l := layout{}.next([]*link.Table{parseView("A")}).next(views)
		if got := fmt.Sprint(l.routed, " ", l.slots); got != tc.want {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}

// A cluster without shards lists itself with all slots, and so does one that is being added.
func TestClusterThatIsBeingAddedTakesNoSlots(t *testing.T) {
	added := parseView("B B=9=0-16383")
	added.Sharded = false
	l := layout{}.next([]*link.Table{parseView("A A=1=0-4 B=0= C=1=5-9"), added})
	if got := fmt.Sprint(l.slots); got != "map[A:0-4 B: C:5-9]" {
		t.Errorf("got %s", got)
	}
}
