package ft

import (
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// WriteCatalog writes the fields of a snapshot or a backup that hold a catalog.
func WriteCatalog(w *rdb.Writer, c *catalog.Catalog) {
	definitions := snapfile.NewField(w, catalog.Field)
	for _, d := range c.Definitions() {
		definitions.Buf = c.AppendRecord(definitions.Buf, d)
		definitions.FlushIfFull()
	}
	definitions.Flush()
	vocabulary := snapfile.NewField(w, catalog.VocabularyField)
	for _, l := range c.Lists() {
		vocabulary.Buf = l.AppendRecord(vocabulary.Buf)
		vocabulary.FlushIfFull()
	}
	vocabulary.Flush()
}
