package store

import "github.com/redoubtdb/redoubt/fsm/rdb"

// Collection is a value of any Type but strings. An executor looks one up, makes it writable, modifies it and stores
// it:
//
//	it, h, ok := engine.Find[*store.Hash](tx, key, r)
//	if !ok {
//		return // WRONGTYPE was replied
//	}
//	h = engine.Writable(tx, h, store.NewHash)
//	... change h ...
//	tx.Store(key, it, h)
type Collection interface {
	Object
	// Size is the number of elements. A key whose collection has none is removed, but see KeepEmpty.
	Size() int
	// Encoding returns the reply of OBJECT ENCODING.
	Encoding() string
	// Generation returns the generation in which the collection was created. In later ones a snapshot may share it.
	Generation() uint32
	// Clone returns an independent copy for generation gen. It is cheap, because the elements are copied on write.
	Clone(gen uint32) Collection
	// MemUsage estimates the size in bytes from the contents alone, so equal collections have equal sizes. It is called
	// after every change and must take constant time.
	MemUsage() int
	// RDBType and WriteRDB give the collection's encoding in Redis 7.0's RDB format, for snapshots, DUMP and exports.
	// The bytes must be equal on all nodes, because digests are made of them.
	RDBType() rdb.Type
	WriteRDB(w *rdb.Writer)
	// WriteParts encodes the collection for a move between shards. It calls w.Begin, and then w.Element for each
	// element.
	WriteParts(w *PartWriter)
}

// KeepEmpty is a collection whose key stays when it has no elements.
type KeepEmpty interface {
	Collection
	keepEmpty()
}

// withSlack adds an allowance for spare capacity and allocator rounding to a buffer of n bytes.
func withSlack(n int) int { return n + n/8 }

// generation is embedded in every collection and holds its generation.
type generation struct{ gen uint32 }

func (o generation) Generation() uint32 { return o.gen }
