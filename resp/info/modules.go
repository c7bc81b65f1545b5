package info

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Modules writes a line for each module of Redis whose commands are built in.
func (t *Text) Modules(modules []command.ModuleInfo) {
	for _, m := range modules {
		const rest = "api=1,filters=0,usedby=[],using=[],options=[]"
		t.Field("module", fmt.Sprintf("name=%s,ver=%d,%s", m.Name, m.Version, rest))
	}
}

// Search writes the figures of the node's indexes, under the names of Redis where it has them.
func (t *Text) Search(s command.IndexStats) {
	t.Field("search_number_of_indexes", s.Indexes)
	t.Field("search_number_of_active_indexes_indexing", s.Building)
	t.Field("search_number_of_failed_indexes", s.Refused)
	t.Field("search_total_num_docs_in_indexes", s.Docs)
	t.Field("search_used_memory_indexes", s.Bytes)
	t.Field("search_errors_indexing_failures", s.Failures)
	t.Field("search_global_total_user", s.Cursors)
	t.Field("search_used_memory_cursors", s.CursorBytes)
}
