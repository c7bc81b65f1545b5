package store

import "github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"

// Labels returns the index of the keys whose values have labels. It includes those that are hidden or have expired.
func (ks *Keyspace) Labels() *labels.Index { return &ks.labels }

// labeled returns the item's value if that is a time series, and otherwise nil. It accepts a nil item.
func (it *Item) labeled() labels.Labeled {
	if it == nil || it.Big() == nil {
		return nil
	}
	v, _ := it.Big().Obj.(labels.Labeled)
	return v
}

func (it *Item) labels() labels.Set {
	if v := it.labeled(); v != nil {
		return v.Labels()
	}
	return nil
}

func (it *Item) seriesKeys() int { return int(boolNumber(it.labeled() != nil)) }
