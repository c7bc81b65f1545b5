// Package labels has the labels of time series, the filters that select series by them, and their index.
//
// Each keyspace keeps an Index in step with its keys, so that rollbacks, flushes, moves and snapshots need not know of
// it. An Index allows one writer or several readers, and other goroutines may read a copy while the original changes.
package labels

import (
	"cmp"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// Label is a name with a value.
type Label struct{ Name, Value string }

// Set is immutable. It has labels in the order in which they were given, and a name may repeat.
type Set []Label

// Labeled is a value that has labels. They never change while a keyspace holds it: another value must replace it.
type Labeled interface{ Labels() Set }

// labelBytes is the size of a Label with its entry in the index.
const labelBytes = 96

// Bytes estimates the memory of the labels and of their part of the index.
func (s Set) Bytes() (n int) {
	for _, l := range s {
		n += labelBytes + len(l.Name) + len(l.Value)
	}
	return n
}

// IndexSteps is what a script is charged for adding the labels to an index, and for their later removal.
func (s Set) IndexSteps() int { return s.Bytes() }

// Get returns the first value of a name.
func (s Set) Get(name string) (value string, found bool) {
	for _, l := range s {
		if l.Name == name {
			return l.Value, true
		}
	}
	return "", false
}

// Index finds keys by a label. The zero value is empty.
type Index struct{ entries *tree.Tree[entry] }

type entry struct {
	label *Label
	key   string
}

func (a entry) less(b entry) bool {
	if *a.label == *b.label {
		return a.key < b.key
	}
	return cmp.Or(strings.Compare(a.label.Name, b.label.Name), strings.Compare(a.label.Value, b.label.Value)) < 0
}

// Update notes that the labels of a key may have changed. It keeps the key.
func (x *Index) Update(key string, was, now Set) {
	if len(was) == len(now) && (len(was) == 0 || &was[0] == &now[0]) {
		return
	}
	if x.entries == nil {
		x.entries = tree.New(entry.less)
	}
	for i := range was {
		x.entries.Delete(entry{&was[i], key})
	}
	for i := range now {
		x.entries.Set(entry{&now[i], key})
	}
}

// Copy returns an independent index, in constant time.
func (x *Index) Copy() Index {
	if x.entries == nil {
		return Index{}
	}
	return Index{x.entries.Copy()}
}

// Keys returns up to limit keys that a selective matcher accepts. A key may repeat.
func (x *Index) Keys(m Matcher, limit int) (keys []string) {
	if x.entries == nil {
		return nil
	}
	for _, value := range m.Values {
		wanted := Label{m.Name, value}
		x.entries.Ascend(entry{label: &wanted}, func(e entry) bool {
			if *e.label != wanted || len(keys) == limit {
				return false
			}
			keys = append(keys, e.key)
			return true
		})
	}
	return keys
}
