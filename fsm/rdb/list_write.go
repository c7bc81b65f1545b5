package rdb

import (
	"iter"
	"unsafe"
)

// view returns b as a string without copying. b must not be modified while the string is in use.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Redis starts a new quicklist node if the next element could take the current one past nodeBytesMax. It estimates the
// element's size as its length plus nodeElementBytes.
const (
	nodeBytesMax     = 8 << 10
	nodeElementBytes = 8
)

// List writes a ListListpacks value with the nodes that RPUSH would create in Redis. It iterates twice, because the
// node count comes first. An element whose packed form some server would misread is not packed. It is so large that
// it has a node of its own either way.
//
//	nodes length  { 1  element text | 2  listpack text }*
func (w *Writer) List(elements iter.Seq[[]byte]) {
	nodes, bytes := 0, nodeBytesMax
	for elem := range elements {
		if bytes+len(elem)+nodeElementBytes > nodeBytesMax {
			nodes, bytes = nodes+1, listpackHead+1
		}
		bytes += packTextBytes(elem)
	}
	w.length(uint64(nodes))
	w.elements = 0
	for elem := range elements {
		if isAmbiguousText(elem) && !w.PacksAll {
			w.endNode()
			w.length(nodePlain)
			w.text(view(elem))
			continue
		}
		if w.elements == 0 || len(w.pack)+1+len(elem)+nodeElementBytes > nodeBytesMax {
			w.endNode()
			w.beginPack()
		}
		w.packText(view(elem))
	}
	w.endNode()
}

func (w *Writer) endNode() {
	if w.elements > 0 {
		w.length(nodePacked)
		w.endPack()
		w.elements = 0
	}
}
