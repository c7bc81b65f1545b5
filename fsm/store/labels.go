package store

import "github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"

// Labels returns the index of the keys whose values have labels. It includes those that are hidden or have expired.
func (ks *Keyspace) Labels() *labels.Index { return &ks.labels }

// labels accepts a nil item.
func (it *Item) labels() labels.Set {
	if it == nil || it.Big() == nil {
		return nil
	}
	if v, ok := it.Big().Obj.(labels.Labeled); ok {
		return v.Labels()
	}
	return nil
}
