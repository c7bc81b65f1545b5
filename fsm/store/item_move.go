package store

import (
	"strings"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/internal/memory/defrag"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
)

// Strings and packed collections that are objects of the heap move too, by being copied (docs/adr/0071). The rules are
// those of Keyspace.Clean.

// Movable presents the keyspace to the defragmenter.
func (ks *Keyspace) Movable() defrag.Database { return itemsOf(ks) }

// allocation returns the memory that holds the value of an object, if that can move. The item may be nil.
func (it *Item) allocation() defrag.Allocation {
	if it == nil {
		return defrag.Allocation{}
	}
	b := it.Big()
	if b == nil {
		return defrag.Allocation{Address: uintptr(unsafe.Pointer(it)), Bytes: it.words() * segment.WordBytes}
	}
	if text, ok := textOf(b.Obj); ok && len(text) <= BlobBytesMin { // A longer one has its pages to itself.
		return defrag.Allocation{Address: uintptr(unsafe.Pointer(unsafe.StringData(text))), Bytes: len(text)}
	}
	return defrag.Allocation{}
}

// relocated returns a copy of an item that has an allocation. text returns the string of a big one.
func (it *Item) relocated(text func(string) string) *Item {
	b := it.Big()
	if b == nil {
		return it.Detached()
	}
	s, _ := textOf(b.Obj)
	c := NewBigItem(b.name, Value{Obj: Text(text(s)), Enc: b.Enc}, b.deadline, b.Gen).Big()
	c.Version, c.next, c.memUsage = b.Version, b.next, b.memUsage
	c.Access.Store(b.Access.Load())
	return &c.Item
}

func (t *items) Allocations(from uint64, yield func(uint64, defrag.Allocation) bool) {
	for c := t.objects.Seek(from); c.Valid() && yield(c.Hash(), c.Value().allocation()); c.Next() {
	}
}

func (t *items) Move(hash uint64) defrag.Allocation { return t.relocate(hash, strings.Clone) }

func (t *items) relocate(hash uint64, text func(string) string) defrag.Allocation {
	it, _ := t.objects.Get(hash)
	if it.allocation().Bytes > 0 {
		it = it.relocated(text)
		t.objects.Set(hash, it)
	}
	return it.allocation()
}

// noteTurnover counts an object that comes or goes. It may be nil.
func (t *items) noteTurnover(it *Item) { t.turnover += int64(it.allocation().Bytes) }

func (t *items) TakeTurnover() (bytes int64) {
	bytes, t.turnover = t.turnover, 0
	return bytes
}
