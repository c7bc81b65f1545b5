package adminhttp

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// Limits of one page of a search for keys. A page ends after the SCAN that has reached one of them.
const (
	pageKeysMin  = 100
	pageScansMax = 1000
	pageTimeMax  = 2 * time.Second
	scanCount    = "100"
	nameBytesMax = 1000 // The page's input field takes no longer name.
)

// keyPage is a part of the keys that match a pattern. It may be empty although more follow.
type keyPage struct {
	Keys []keyName `json:"keys"`
	// Cursor continues the search. It is "0" at the end.
	Cursor string `json:"cursor"`
}

type keyName struct {
	// Name is written as the key viewer reads it, unless it is Clipped.
	Name    string `json:"name"`
	Clipped bool   `json:"clipped,omitempty"`
	Bytes   int64  `json:"bytes,omitempty"` // in memory
}

// keys finds keys by a pattern. It runs SCAN on the user's connection, so it holds up no other client.
func (s *Server) keys(w http.ResponseWriter, r *http.Request, conn *respclient.Conn) {
	var in struct {
		DB              int
		Pattern, Cursor string
	}
	if !readJSON(w, r, &in) {
		return
	}
	pattern, ok := readName(w, cmp.Or(in.Pattern, "*"))
	if !ok {
		return
	}
	page, err := scanPage(conn, s.visibilityOf(r), in.DB, pattern, cmp.Or(in.Cursor, "0"))
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, page)
}

func scanPage(conn *respclient.Conn, visible visibility, db int, pattern, cursor string) (keyPage, error) {
	page, began := keyPage{Keys: []keyName{}, Cursor: cursor}, time.Now()
	if err := selectDB(conn, db); err != nil {
		return page, err
	}
	for range pageScansMax {
		v, err := read(conn, "SCAN", page.Cursor, "MATCH", pattern, "COUNT", scanCount)
		if err != nil || len(v.Elems) != 2 {
			return page, err
		}
		page.Cursor = v.Elems[0].Str
		keys := slices.DeleteFunc(v.Elems[1].Strings(), func(key string) bool { return !visible.showsKey(db, key) })
		page.Keys = append(page.Keys, describeKeys(conn, db, keys)...)
		if page.Cursor == "0" || len(page.Keys) >= pageKeysMin || time.Since(began) > pageTimeMax {
			break
		}
	}
	slices.SortFunc(page.Keys, func(a, b keyName) int { return cmp.Compare(a.Name, b.Name) })
	return page, nil
}

// describeKeys leaves out the sizes that cannot be had, so that a user without MEMORY USAGE can still look at keys. The
// database must be selected.
func describeKeys(conn *respclient.Conn, db int, keys []string) []keyName {
	if len(keys) == 0 {
		return nil
	}
	names, calls := make([]keyName, len(keys)), make([][]string, len(keys))
	for i, key := range keys {
		calls[i] = []string{"MEMORY", "USAGE", key}
		names[i].Name = clip(key, nameBytesMax)
		if len(names[i].Name) > nameBytesMax {
			names[i] = keyName{Name: clip(key, cellBytesMax/2), Clipped: true}
		}
	}
	sizes, _ := (&pipeliner{conn, db}).Pipeline(db, calls)
	for i, size := range sizes {
		names[i].Bytes = size.Int
	}
	return names
}

// readName decodes a key's name or a pattern as the user has typed it. On failure it writes the response.
func readName(w http.ResponseWriter, typed string) (name string, ok bool) {
	if typed == "" || typed[0] != '"' {
		return typed, true
	}
	words, err := splitargs.Split([]byte(typed))
	if err != nil || len(words) != 1 {
		http.Error(w, `a name that begins with a quote is read as redis-cli reads it: "a\x00b"`, http.StatusBadRequest)
		return "", false
	}
	return string(words[0]), true
}

func selectDB(conn *respclient.Conn, db int) error {
	if db == 0 { // The user may lack the permission for SELECT.
		return nil
	}
	_, err := do(conn, "SELECT", strconv.Itoa(db))
	return err
}
