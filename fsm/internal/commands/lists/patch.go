package lists

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// These functions tell the feeds what is about to happen to a list. p may be nil.

func reportPush(p *patch.Patch, l *store.List, e quicklist.End, elems ...[]byte) {
	for i := 0; p != nil && i < len(elems); i++ {
		if e == quicklist.Front {
			p.Insert(i, elems[len(elems)-1-i])
		} else {
			p.Insert(l.Size()+i, elems[i])
		}
	}
}

func reportPop(p *patch.Patch, l *store.List, e quicklist.End, n int) {
	if e == quicklist.Front {
		p.Remove(0, n)
	} else {
		p.Remove(l.Size()-n, n)
	}
}

// reportRemoval is for the first count elements that equal elem, counted from one end.
func reportRemoval(p *patch.Patch, l *store.List, e quicklist.End, count int64, elem []byte) {
	if p == nil {
		return
	}
	walk, removed := l.Elems.From(0), 0
	if e == quicklist.Back {
		walk = l.Elems.Backward()
	}
	for at, other := range walk {
		if !bytes.Equal(other, elem) {
			continue
		}
		if e == quicklist.Front {
			at -= removed
		}
		p.Remove(at, 1)
		removed++
		if int64(removed) == count {
			return
		}
	}
}
