// Package rdbtest provides sample RDB encodings and an in-memory value that tests can compare and write back.
package rdbtest

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// Value is a decoded value.
type Value struct {
	Type rdb.Type
	// Texts holds a string, the elements or members of a collection, or alternating field names and values.
	Texts     []string
	Scores    []float64
	Deadlines []int64
	Nodes     []Node
	Tail      rdb.StreamTail
	Groups    []Group
}

// Node is a stream node with its entries.
type Node struct {
	rdb.Node
	Entries []rdb.Entry
}

// Group is a consumer group with its consumers.
type Group struct {
	rdb.Group
	Consumers []Consumer
}

// Consumer is a consumer with its pending entries.
type Consumer struct {
	rdb.Consumer
	Pending []rdb.Pending
}

// Read decodes the current value of r.
func Read(r *rdb.Reader) *Value {
	v := &Value{Type: r.Type()}
	switch v.Type.Kind() {
	case rdb.KindString:
		v.Texts = []string{readString(r)}
	case rdb.KindList, rdb.KindSet:
		for elem := range r.Elements() {
			v.Texts = append(v.Texts, string(elem))
		}
	case rdb.KindHash:
		for f := range r.Fields() {
			v.Texts = append(v.Texts, string(f.Name), string(f.Value))
			v.Deadlines = append(v.Deadlines, f.Deadline)
		}
	case rdb.KindZset:
		for member, score := range r.Scores() {
			v.Texts, v.Scores = append(v.Texts, string(member)), append(v.Scores, score)
		}
	case rdb.KindStream:
		v.readStream(r.Stream())
	}
	return v
}

func readString(r *rdb.Reader) string {
	whole, _, pieces := r.String()
	if pieces == nil {
		return string(whole)
	}
	var b strings.Builder
	for piece := range pieces {
		b.Write(piece)
	}
	return b.String()
}

func (v *Value) readStream(s *rdb.StreamValue) {
	for n := range s.Nodes {
		node := Node{Node: *n}
		for e := range n.Entries {
			c := *e
			c.Fields = nil
			for _, f := range e.Fields {
				c.Fields = append(c.Fields, slices.Clone(f))
			}
			node.Entries = append(node.Entries, c)
		}
		v.Nodes = append(v.Nodes, node)
	}
	v.Tail = s.Tail()
	for g := range s.Groups {
		group := Group{Group: *g}
		for c := range g.Consumers {
			group.Consumers = append(group.Consumers, Consumer{*c, slices.Collect(c.Pending)})
		}
		v.Groups = append(v.Groups, group)
	}
}

// Written returns the type that Write uses, which is the closest one that a Writer supports.
func (v *Value) Written() rdb.Type {
	packed := v.Type.Packed()
	switch v.Type.Kind() {
	case rdb.KindList:
		return rdb.ListListpacks
	case rdb.KindSet:
		return rdb.Set
	case rdb.KindHash:
		if slices.ContainsFunc(v.Deadlines, func(at int64) bool { return at != 0 }) {
			return rdb.HashFields
		}
		if packed {
			return rdb.HashListpack
		}
		return rdb.Hash
	case rdb.KindZset:
		if packed {
			return rdb.ZsetListpack
		}
		return rdb.Zset
	case rdb.KindStream:
		return rdb.Stream
	}
	return rdb.String
}

// Write writes the value without its type byte.
func (v *Value) Write(w *rdb.Writer) {
	switch v.Written() {
	case rdb.String:
		w.String(v.Texts[0])
	case rdb.ListListpacks:
		w.List(each(v.Texts, func(s *string) []byte { return []byte(*s) }))
	case rdb.Set:
		w.Set(len(v.Texts), slices.Values(v.Texts))
	case rdb.Hash:
		w.Hash(len(v.Texts)/2, v.pairs)
	case rdb.HashListpack:
		w.HashPack(v.pairs)
	case rdb.HashFields:
		w.HashFields(len(v.Texts)/2, v.firstDeadline(), v.pairs, v.deadline)
	case rdb.Zset:
		w.Zset(len(v.Texts), v.scores)
	case rdb.ZsetListpack:
		w.ZsetPack(v.scores)
	case rdb.Stream:
		w.Stream(v.stream())
	}
}

func (v *Value) pairs(yield func(string, string) bool) {
	for i := 0; i < len(v.Texts); i += 2 {
		if !yield(v.Texts[i], v.Texts[i+1]) {
			return
		}
	}
}

func (v *Value) firstDeadline() int64 {
	first := int64(0)
	for _, at := range v.Deadlines {
		if at != 0 && (first == 0 || at < first) {
			first = at
		}
	}
	return first
}

func (v *Value) deadline(name string) int64 {
	for i := range v.Deadlines {
		if v.Texts[2*i] == name {
			return v.Deadlines[i]
		}
	}
	return 0
}

func (v *Value) scores(yield func(string, float64) bool) {
	for i, m := range v.Texts {
		if !yield(m, v.Scores[i]) {
			return
		}
	}
}

func (v *Value) stream() *rdb.StreamValue {
	return &rdb.StreamValue{
		NodeCount: len(v.Nodes), Nodes: each(v.Nodes, func(n *Node) *rdb.Node {
			out := n.Node
			out.Entries = each(n.Entries, func(e *rdb.Entry) *rdb.Entry { return e })
			return &out
		}),
		Tail:       func() rdb.StreamTail { return v.Tail },
		GroupCount: len(v.Groups), Groups: each(v.Groups, (*Group).forWriting),
	}
}

// forWriting returns the group for writing, with the pending entries of all consumers sorted by ID.
func (g *Group) forWriting() *rdb.Group {
	out := g.Group
	var all []rdb.Pending
	for _, c := range g.Consumers {
		all = append(all, c.Pending...)
	}
	slices.SortFunc(all, func(a, b rdb.Pending) int {
		return cmp.Or(cmp.Compare(a.ID.Ms, b.ID.Ms), cmp.Compare(a.ID.Seq, b.ID.Seq))
	})
	out.PendingCount, out.Pending = len(all), slices.Values(all)
	out.ConsumerCount, out.Consumers = len(g.Consumers), each(g.Consumers, func(c *Consumer) *rdb.Consumer {
		one := c.Consumer
		one.PendingCount, one.Pending = len(c.Pending), slices.Values(c.Pending)
		return &one
	})
	return &out
}

func each[T, R any](all []T, f func(*T) R) iter.Seq[R] {
	return func(yield func(R) bool) {
		for i := range all {
			if !yield(f(&all[i])) {
				return
			}
		}
	}
}
