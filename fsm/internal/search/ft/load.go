package ft

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Load weighs the units of a proposal against a backlog, which may be nil. fsm.Machine.IndexLoad describes the results.
func Load(b *live.Backlog, body []byte) (bytes int64, crowded bool) {
	if b == nil || b.Ignores(len(body)) {
		return 0, false
	}
	var units command.UnitReader
	units.Reset(body)
	for u := units.Next(); u != nil; u = units.Next() {
		for i := range u.Calls {
			indexes, full := indexesOf(b, &u.Calls[i])
			for _, arg := range u.Calls[i].Args {
				bytes += int64(indexes) * int64(len(arg))
			}
			crowded = crowded || full
		}
	}
	if bytes < live.LargeWriteBytes {
		return 0, crowded
	}
	return bytes, crowded
}

// indexesOf is live.Backlog.Covering for the keys of a call, if that may write a document.
func indexesOf(b *live.Backlog, c *command.Call) (indexes int, crowded bool) {
	_, args, _ := acl.CutUser(c.Args)
	if c.DB != 0 || len(args) == 0 {
		return 0, false
	}
	spec := engine.Table.Lookup(args)
	if spec == nil || !spec.ArityOK(len(args)) || !mayWriteDocuments(spec) {
		return 0, false
	}
	refs, _ := spec.FindKeys(args)
	if len(refs) == 0 && spec.RunsScript() {
		return b.CoveringAny()
	}
	for _, ref := range refs {
		n, full := b.Covering(store.UnsafeString(args[ref.Pos]))
		indexes, crowded = max(indexes, n), crowded || full
	}
	return indexes, crowded
}

func mayWriteDocuments(spec *command.Spec) bool {
	return spec.RunsScript() ||
		spec.Is(command.Write) && (spec.Group == "hash" || spec.Group == "json" || spec.Group == "generic")
}
