package index

import (
	"io"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
)

// HasJob reports whether NextJob would return one.
func (ix *Index) HasJob() bool {
	return slices.ContainsFunc(ix.fields, func(f field) bool { return f.vectors != nil && f.vectors.HasWork() })
}

// NextJob returns work on a graph of vectors, or nil. The caller runs it without a lock and passes it to Finish before
// it asks again. Both calls are writes. open returns the saved graph of a field, or nil.
func (ix *Index) NextJob(open func(*schema.Field) io.ReadCloser) *vector.Job {
	var neediest *vector.Field
	var def *schema.Field
	for i, f := range ix.fields {
		if v := f.vectors; v != nil && v.HasWork() && (neediest == nil || v.Unlinked() > neediest.Unlinked()) {
			neediest, def = v, ix.Def.Fields[i]
		}
	}
	if neediest == nil {
		return nil
	}
	job := neediest.NextJob(ix.gen, func() io.ReadCloser { return open(def) })
	ix.gen++
	return job
}

// Finish ends a job that has run.
func (ix *Index) Finish(j *vector.Job) { j.Finish(ix.gen) }

// Graphs yields the graph of each field that has one. It may run beside Put and Remove.
func (ix *Index) Graphs(yield func(*schema.Field, vector.Graph) bool) {
	for i, def := range ix.Def.Fields {
		if v := ix.fields[i].vectors; v != nil && def.Vector.HNSW && !yield(def, v.Graph()) {
			return
		}
	}
}
