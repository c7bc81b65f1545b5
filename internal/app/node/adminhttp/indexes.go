package adminhttp

import (
	"errors"
	"net/http"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// indexesMax limits the indexes that the console describes, since each takes a call that goes to all shards.
const indexesMax = 100

// indexList describes the first of the Total search indexes, by name.
type indexList struct {
	Total   int         `json:"total"`
	Indexes []indexView `json:"indexes"`
}

type indexView struct {
	Name string `json:"name"`
	// Error is why the index cannot be searched, or why FT.INFO has failed.
	Error     string  `json:"error,omitempty"`
	Documents float64 `json:"documents"`
	Bytes     float64 `json:"bytes"`
	// Progress runs from 0 to 1 while the index is built.
	Progress float64 `json:"progress"`
	// Failures counts the writes whose document could not be indexed. LastKey and LastError describe the last one.
	Failures  float64 `json:"failures"`
	LastKey   string  `json:"last_key,omitempty"`
	LastError string  `json:"last_error,omitempty"`
}

// indexes serves the search indexes. It runs FT._LIST and FT.INFO on the user's connection, so the user's ACL applies.
func (s *Server) indexes(w http.ResponseWriter, r *http.Request, conn *respclient.Conn) {
	v, err := read(conn, "FT._LIST")
	if err != nil {
		writeError(w, err)
		return
	}
	names, visible := v.Strings(), s.visibilityOf(r)
	slices.Sort(names)
	list := indexList{Total: len(names), Indexes: []indexView{}}
	for _, name := range names[:min(len(names), indexesMax)] {
		info, err := read(conn, "FT.INFO", name)
		if refusal, refused := errors.AsType[respclient.ReplyError](err); refused {
			list.Indexes = append(list.Indexes, indexView{Name: clip(name, cellBytesMax), Error: clip(string(refusal), cellBytesMax)})
			continue
		}
		if err != nil {
			writeError(w, err)
			return
		}
		list.Indexes = append(list.Indexes, viewIndex(name, info, visible))
	}
	writeJSON(w, list)
}

func viewIndex(name string, info respclient.Value, visible visibility) indexView {
	fields := info.Fields()
	number := func(field string) float64 {
		n, _ := strconv.ParseFloat(fields[field], 64) // The reply comes from this process, and has all these fields.
		return n
	}
	view := indexView{
		Name: clip(name, cellBytesMax), Documents: number("num_docs"), Bytes: number("total_index_memory_sz_mb") * (1 << 20),
		Progress: number("percent_indexed"), Failures: number("hash_indexing_failures"),
	}
	for pair := range slices.Chunk(info.Elems, 2) {
		if pair[0].Str != "Index Errors" {
			continue
		}
		last := pair[1].Fields()
		if status := last["background indexing status"]; status != "OK" {
			view.Error = clip(status, cellBytesMax)
		}
		if view.Failures > 0 && visible.showsKey(0, last["last indexing error key"]) {
			view.LastKey = clip(last["last indexing error key"], cellBytesMax)
			view.LastError = clip(last["last indexing error"], cellBytesMax)
		}
	}
	return view
}
