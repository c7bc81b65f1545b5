// Package dataset opens keys for reading wherever they are: in a running Redis, Valkey or Redoubt with all its shards,
// in an RDB file or a backup, or at a moment of an archive. It never writes to any of them.
package dataset

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/glob"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/content"
	"github.com/redoubtdb/redoubt/internal/tools/pitr"
)

// Dataset has the keys that a Filter chooses. It belongs to one goroutine at a time.
type Dataset interface {
	Info() Info
	// Databases returns the chosen databases that have keys.
	Databases(ctx context.Context) ([]int, error)
	// Scan passes on each key that exists throughout the call, at least once. The function may call Read.
	Scan(ctx context.Context, db int, use func(keys []string) error) error
	// Read returns the value of each key.
	Read(ctx context.Context, db int, keys []string) ([]content.Value, error)
	// Advance lets stored keys expire up to a time in milliseconds. A running server follows its own clock.
	Advance(to int64) error
	Close()
}

// Info describes a dataset.
type Info struct {
	Name    string // without any password
	Running bool
	Moment  int64    // of stored keys, in milliseconds
	Gaps    []string // what could not be loaded
}

// Filter chooses keys by their patterns and databases. An empty list chooses all.
type Filter struct {
	Keys      []string
	Databases []int
}

func (f Filter) has(db int, key string) bool { return f.hasDatabase(db) && f.hasKey(key) }

func (f Filter) hasDatabase(db int) bool {
	return len(f.Databases) == 0 || slices.Contains(f.Databases, db)
}

func (f Filter) hasKey(key string) bool {
	matches := func(pattern string) bool { return pattern == "*" || glob.Match(pattern, key, false) }
	return len(f.Keys) == 0 || slices.ContainsFunc(f.Keys, matches)
}

// Options say how to open a dataset.
type Options struct {
	Filter
	// Access has the files for rediss://, and the login for a server that asks for one which its URL lacks.
	Access clusterclient.Options
	// Archive is used without its URL.
	Archive pitr.Location
	Version string // of this build
}

// Open takes a redis:// or rediss:// URL, a file, or an archive's URL or folder. An archive may be followed by @TIME or
// @before:POSITION. Files and moments are loaded into memory.
func Open(ctx context.Context, ui *terminal.UI, source string, o Options) (Dataset, error) {
	if isServer(source) {
		r, err := openRunning(ctx, source, o)
		if err != nil {
			return nil, err
		}
		return r, nil
	}
	s := newStored(o.Filter)
	return s, readStored(ctx, ui, source, o, &s.info, s.load)
}

func isServer(source string) bool {
	scheme, _, isURL := strings.Cut(strings.ToLower(strings.TrimSpace(source)), "://")
	return isURL && scheme != "s3" && scheme != "file"
}

// readStored describes a file or a moment of an archive in info, and then passes it to read as an RDB file.
func readStored(ctx context.Context, ui *terminal.UI, source string, o Options, info *Info, read func(io.Reader) error) error {
	place, moment, err := cutMoment(source)
	if err != nil {
		return err
	}
	info.Name = place
	st, err := os.Stat(place)
	switch {
	case strings.Contains(source, "://"), err == nil && st.IsDir(), err != nil && strings.Contains(place, ","):
		o.Archive.URL = place
		return readArchive(ctx, ui, moment, o, info, read)
	case err != nil: // The text may be a mistyped URL with a password, so it is not repeated.
		return fmt.Errorf("%w; the address of a server begins with redis:// or rediss://", errors.Unwrap(err))
	case place != source:
		return fmt.Errorf("%s is a file, and only an archive has moments", place)
	}
	return readFile(ctx, ui, place, read)
}

func cutMoment(source string) (place string, m pitr.Moment, err error) {
	at := strings.LastIndex(source, "@")
	if _, err := os.Stat(source); err == nil || at < 0 || strings.Contains(source[at:], "/") {
		return source, m, nil
	}
	text, isPosition := strings.CutPrefix(source[at+1:], "before:")
	switch {
	case strings.TrimSpace(text) == "": // An unset shell variable must not stand for the newest moment.
		err = errors.New("the moment after @ is empty")
	case isPosition:
		m.Before = text
	default:
		m.Time = text
	}
	return source[:at], m, err
}

// scanCount is the number of keys that one SCAN looks at.
const scanCount = "500"

// scanPage returns the chosen keys at a cursor, and the next cursor.
func (f Filter) scanPage(s content.Server, db int, cursor string) (keys []string, next string, err error) {
	call := []string{"SCAN", cursor, "COUNT", scanCount}
	if len(f.Keys) == 1 {
		call = append(call, "MATCH", f.Keys[0])
	}
	replies, err := s.Pipeline(db, [][]string{call})
	if err != nil {
		return nil, "", err
	}
	page, err := respclient.Check(replies[0], nil)
	if err != nil {
		return nil, "", err
	}
	if len(page.Elems) != 2 {
		return nil, "", respclient.ErrProtocol
	}
	keys = slices.DeleteFunc(page.Elems[1].Strings(), func(key string) bool { return !f.hasKey(key) })
	return keys, page.Elems[0].Text(), nil
}

// callerError wraps an error of the function that a scan calls, which is no reason to scan again.
type callerError struct{ error }

func (e callerError) Unwrap() error { return e.error }

func (f Filter) scan(s content.Server, db int, use func(keys []string) error) error {
	for cursor := "0"; ; {
		keys, next, err := f.scanPage(s, db, cursor)
		if err != nil {
			return err
		}
		if err := use(keys); err != nil {
			return callerError{err}
		}
		if cursor = next; cursor == "0" {
			return nil
		}
	}
}
