package adminhttp

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// Limits of the key viewer.
const (
	stringBytesMax = 4 << 10 // bytes shown of a string
	cellBytesMax   = 256     // bytes shown of an element
	rowsMax        = 50
	fetchBytesMax  = 1 << 20 // fetching stops after this many bytes
	fetchesMax     = 4 * rowsMax
)

// keyView is the beginning of a key's value, as a table.
type keyView struct {
	Type      string     `json:"type"` // "none" if the key does not exist
	TTLMillis int64      `json:"ttl_ms"`
	Bytes     int64      `json:"bytes,omitempty"` // in memory
	Length    int64      `json:"length"`          // -1 if the type has none
	InBytes   bool       `json:"in_bytes"`        // Length counts bytes, not elements
	Columns   []string   `json:"columns"`
	Rows      [][]string `json:"rows"`
	Partial   bool       `json:"partial"` // there is more than Rows
	// Tree is set for a document or a string that is a JSON object or array.
	Tree *tree `json:"tree,omitempty"`
}

// fetch returns the rows at a cursor and the next cursor; "0" is both the start and the end. It requests one element at
// a time, because an element can be many megabytes and no command returns only part of one.
type fetch func(conn *respclient.Conn, t command.View, key, cursor string) (rows [][]string, next string, err error)

// viewOf returns how a type of values is shown.
func viewOf(typeName string) (_ command.View, known bool) {
	for _, t := range fsm.ValueTypes() {
		if t.Name == typeName {
			return t.View, true
		}
	}
	return command.View{}, false
}

// withKey returns the words of a command of a command.View. The key follows a subcommand, as in "JSON.DEBUG|MEMORY".
func withKey(words []string, key string, args ...string) []string {
	return slices.Concat(strings.Split(words[0], "|"), []string{key}, args, words[1:])
}

// key serves the key viewer. It runs ordinary commands on the user's connection, so the user's ACL applies.
func (s *Server) key(w http.ResponseWriter, r *http.Request, conn *respclient.Conn) {
	var in struct {
		DB  int
		Key string
	}
	if !readJSON(w, r, &in) {
		return
	}
	key, ok := readName(w, in.Key)
	if !ok {
		return
	}
	view, err := viewKey(conn, in.DB, key)
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, view)
}

func viewKey(conn *respclient.Conn, db int, key string) (view keyView, err error) {
	if err := selectDB(conn, db); err != nil {
		return view, err
	}
	v, err := read(conn, "TYPE", key)
	t, known := viewOf(v.Str)
	view = keyView{Type: v.Str, Columns: t.Columns, InBytes: t.Paging == command.ByBytes || t.Paging == command.AsText}
	if err != nil || !known {
		return view, err
	}
	if v, err = do(conn, "PTTL", key); err != nil {
		return view, err
	}
	view.TTLMillis = v.Int
	view.Bytes = describeKeys(conn, db, []string{key})[0].Bytes
	view.Length = -1
	if t.Length != nil {
		if v, err = do(conn, withKey(t.Length, key)...); err != nil {
			return view, err
		}
		view.Length = v.Int
	}
	switch t.Paging {
	case command.ByBytes: // It asks for one byte more than is shown.
		var text string
		text, err = view.showText(conn, withKey(t.Fetch, key, "0", strconv.Itoa(stringBytesMax)))
		if err == nil && view.Partial && view.Length <= fetchBytesMax && beginsContainer(text) {
			_, err = view.showText(conn, withKey(t.Fetch, key, "0", strconv.Itoa(fetchBytesMax)))
		}
	case command.AsText:
		if view.Partial = view.Length > fetchBytesMax; !view.Partial {
			_, err = view.showText(conn, withKey(t.Fetch, key))
		}
	default:
		view.Rows, view.Partial, err = firstRows(conn, key, t)
	}
	return view, err
}

// showText shows the text that a command returns, and returns it too.
func (view *keyView) showText(conn *respclient.Conn, words []string) (string, error) {
	v, err := do(conn, words...)
	view.Rows, view.Partial = [][]string{{clip(v.Str, stringBytesMax)}}, len(v.Str) > stringBytesMax
	view.Tree = treeOf(v.Str)
	return v.Str, err
}

var fetches = map[command.Paging]fetch{
	command.ByRank: fetchByRank, command.ByCursor: fetchByCursor, command.ByID: fetchByID, command.AsRows: fetchAll,
}

func firstRows(conn *respclient.Conn, key string, t command.View) (rows [][]string, partial bool, err error) {
	cursor, fetched := "0", 0
	for n := 0; n < fetchesMax && fetched < fetchBytesMax; n++ {
		var more [][]string
		if more, cursor, err = fetches[t.Paging](conn, t, key, cursor); err != nil {
			return nil, false, err
		}
		for _, row := range more {
			if len(rows) == rowsMax {
				return rows, true, nil
			}
			for i, cell := range row {
				fetched += len(cell)
				row[i] = clip(cell, cellBytesMax)
			}
			rows = append(rows, row)
		}
		if cursor == "0" {
			return rows, false, nil
		}
	}
	return rows, true, nil
}

func fetchByRank(conn *respclient.Conn, t command.View, key, cursor string) ([][]string, string, error) {
	v, err := do(conn, withKey(t.Fetch, key, cursor, cursor)...)
	if err != nil || len(v.Elems) == 0 {
		return nil, "0", err
	}
	rank, err := strconv.Atoi(cursor)
	return [][]string{append([]string{cursor}, v.Strings()...)}, strconv.Itoa(rank + 1), err
}

func fetchByCursor(conn *respclient.Conn, t command.View, key, cursor string) ([][]string, string, error) {
	v, err := do(conn, withKey(t.Fetch, key, cursor, "COUNT", "1")...)
	if err != nil || len(v.Elems) != 2 {
		return nil, "0", err
	}
	return slices.Collect(slices.Chunk(v.Elems[1].Strings(), len(t.Columns))), v.Elems[0].Str, nil
}

func fetchAll(conn *respclient.Conn, t command.View, key, _ string) ([][]string, string, error) {
	v, err := do(conn, withKey(t.Fetch, key)...)
	return slices.Collect(slices.Chunk(v.Flat(), len(t.Columns))), "0", err
}

func fetchByID(conn *respclient.Conn, t command.View, key, cursor string) (rows [][]string, next string, err error) {
	v, err := do(conn, withKey(t.Fetch, key, cursor, "+", "COUNT", "1")...)
	if err != nil || len(v.Elems) == 0 {
		return nil, "0", err
	}
	id, fields := v.Elems[0].Elems[0].Str, v.Elems[0].Elems[1]
	for pair := range slices.Chunk(fields.Strings(), 2) {
		rows = append(rows, append([]string{id}, pair...))
	}
	if id == "18446744073709551615-18446744073709551615" { // A range that starts after the highest ID is an error.
		return rows, "0", nil
	}
	return rows, "(" + id, nil
}

// clip formats at most n bytes of s. It cuts at a rune boundary so that text is not mistaken for binary.
func clip(s string, n int) string {
	if len(s) <= n {
		return splitargs.Readable(s)
	}
	for back := 1; back < utf8.UTFMax && !utf8.RuneStart(s[n]); back++ {
		n--
	}
	return splitargs.Readable(s[:n]) + "…"
}
