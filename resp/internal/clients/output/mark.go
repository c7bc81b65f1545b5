package output

import (
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// MarkKind is the kind of a Push that has only its Mark.
const MarkKind = "mark"

// Mark tells a proxy how far in the log its subscriber has come. Package link describes the protocol. A Mark never
// changes, and all its receivers share it.
type Mark struct {
	// Index is the last entry whose messages precede the Mark.
	Index uint64
	// encoded is empty for a position that the proxy has named itself.
	encoded []byte
}

// NewMark returns the Mark with a text.
func NewMark(index uint64, text string) *Mark {
	return &Mark{Index: index, encoded: []byte(link.MarkPrefix + text + "\r\n")}
}

// Leave is the last Mark of a connection whose node cannot deliver any more.
var Leave = NewMark(0, link.MarkLeave)

var aside = NewMark(0, link.MarkAside)

// writeMark writes the Mark that must precede a push, if any. The messages of one entry share a Mark.
func (q *PushQueue) writeMark(w *wire.Writer, p *Push) {
	switch {
	case p.Invalidation != nil, p.Kind == LineKind, p.Kind == UnsubscribeKind:
	case p.After == nil:
		w.Raw(aside.encoded)
	case p.Kind == MarkKind, p.After.Index != q.marked:
		w.Raw(p.After.encoded)
		q.marked = p.After.Index
	}
}

// Digest adds a message to a digest, as a proxy does that has received it.
func (p *Push) Digest(digest uint64) uint64 {
	w := wire.NewWriter()
	p.writeTo(w, true)
	return link.DigestMessage(digest, w.Bytes())
}
