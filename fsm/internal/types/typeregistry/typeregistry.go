// Package typeregistry is the one list of the types of values. A new type is a package and a line here (ADR 50).
package typeregistry

import (
	"bytes"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/internal/commands/hashes"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/lists"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/sets"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/streams"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/strs"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/zsets"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/search/ft"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/types/bloom"
	"github.com/redoubtdb/redoubt/fsm/internal/types/countmin"
	"github.com/redoubtdb/redoubt/fsm/internal/types/cuckoo"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/internal/types/suggest"
	"github.com/redoubtdb/redoubt/fsm/internal/types/tdigest"
	"github.com/redoubtdb/redoubt/fsm/internal/types/topk"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// All is in the order in which COMMAND lists the commands.
var All = []*datatype.Type{
	strs.Type,
	hashes.Type,
	lists.Type,
	sets.Type,
	zsets.Type,
	streams.Type,
	jsondoc.Type,
	ft.Type,
	suggest.Type,
	bloom.Type,
	cuckoo.Type,
	countmin.Type,
	topk.Type,
	tdigest.Type,
	series.Type,
	feed.Type,
}

func init() {
	for _, t := range All {
		if t.Values != nil {
			store.Register(t.Values)
		}
	}
}

// Of returns the type of the value that r is about to read, or nil.
func Of(r *rdb.Reader) *datatype.Type {
	for _, t := range All {
		if t.Values != nil && t.Values == store.TypeOf(r) {
			return t
		}
	}
	return nil
}

// moduleCommands has the commands that Redis has in modules.
var moduleCommands = sync.OnceValue(func() map[string]bool {
	names := map[string]bool{}
	for _, t := range All {
		for _, c := range t.Commands {
			if name, _, _ := strings.Cut(c.Syntax, " "); t.Module.Name != "" {
				names[name] = true
			}
		}
	}
	return names
})

// HasModuleCommand reports whether a type implements a command of a module, whose name has a dot.
func HasModuleCommand(name []byte) bool {
	return bytes.IndexByte(name, '.') > 0 && moduleCommands()[unicode15.ToLower(string(name))]
}
