// Package dataset opens keys for reading wherever they are: in a running Redis, Valkey or Redoubt with all its shards,
// in an RDB file, an append-only file or a backup, or at a moment of an archive. It never writes to any of them.
package dataset

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/importer"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Dataset has the keys that a Filter chooses. It belongs to one goroutine at a time.
type Dataset interface {
	Info() Info
	// Databases returns the chosen databases that may have keys.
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
	Gaps    []string // what could not be loaded or reached; reading may add to them
	// Warnings say why the keys may be outdated or incomplete. They have been shown, and a scan may add to them.
	Warnings []string
	// OneNode is set if the named node is read instead of its cluster, and OneShard if that has other shards.
	OneNode, OneShard bool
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
	return len(f.Keys) == 0 || slices.ContainsFunc(f.Keys, func(pattern string) bool { return matches(pattern, key) })
}

func matches(pattern, key string) bool { return pattern == "*" || glob.Match(pattern, key, false) }

// Options say how to open a dataset.
type Options struct {
	Filter
	// Access has the files for rediss://, and the login for a server that asks for one which its URL lacks.
	Access clusterclient.Options
	// AllowStale reads a running server whose keys may be outdated, which is otherwise refused.
	AllowStale bool
	// RequireLeader also refuses a file that no leader has confirmed, and a server that cannot prove to be current.
	RequireLeader bool
	// Archive is used without its URL.
	Archive pitr.Location
	Version string // of this build
}

func open(ctx context.Context, ui *terminal.UI, source string, o Options) (Dataset, error) {
	if url, isServer := serverURL(source); isServer {
		r, err := openRunning(ctx, ui, url, o)
		if err != nil {
			return nil, err
		}
		return r, nil
	}
	s := newStored(o.Filter)
	return s, readStored(ctx, source, o, &s.info, importer.LocalReader{UI: ui, Read: s.load, OnUnsupported: s.skip})
}

func serverURL(source string) (url string, isServer bool) {
	url = strings.TrimSpace(source)
	// A moment such as archive@before:7 looks like a login and an address, but a login has a colon.
	if login, _, hasAt := strings.Cut(url, "@"); !hasAt || strings.Contains(login, ":") {
		url = importer.NormalizeSource(url)
	}
	scheme, _, isURL := strings.Cut(strings.ToLower(url), "://")
	return url, isURL && scheme != "s3" && scheme != "file"
}

// readStored describes a file or a moment of an archive in info, and then passes it to the reader.
func readStored(ctx context.Context, source string, o Options, info *Info, to importer.LocalReader) error {
	place, moment, err := cutMoment(source)
	if err != nil {
		return err
	}
	info.Name = place
	st, err := os.Stat(place)
	isFolder := err == nil && st.IsDir()
	switch {
	case source == importer.StandardInput:
		info.Name = "the standard input"
	case strings.Contains(source, "://"), isFolder && !importer.IsAppendOnlyDir(place), err != nil && strings.Contains(place, ","):
		o.Archive.URL = place
		return explainFolder(place, readArchive(ctx, to.UI, moment, o, info, to.Read))
	case err != nil: // The text may be a mistyped URL with a password, so it is not repeated.
		return fmt.Errorf("%w; the address of a server begins with redis:// or rediss://", errors.Unwrap(err))
	case place != source:
		return fmt.Errorf("%s is no archive, and only an archive has moments", place)
	}
	to.OnGap = func(text string) { info.Gaps = append(info.Gaps, text) }
	to.Read = checkingConfirmation(to.UI, o, info, to.Read)
	return to.ReadPath(ctx, place)
}

// explainFolder adds what to name instead, if a folder that could not be read as an archive is that of a Redis.
func explainFolder(folder string, err error) error {
	if err == nil {
		return nil
	}
	for _, name := range []string{"appendonlydir", "appendonly.aof", "dump.rdb"} {
		path := filepath.Join(folder, name)
		if _, missing := os.Stat(path); missing == nil {
			return fmt.Errorf("%w; for the data of Redis in this folder, name %s", err, path)
		}
	}
	return err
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

// onlyPattern returns the pattern that a server can match by itself, or "".
func (f Filter) onlyPattern() string {
	if len(f.Keys) != 1 {
		return ""
	}
	return f.Keys[0]
}

func (f Filter) choose(keys []string) []string {
	return slices.DeleteFunc(keys, func(key string) bool { return !f.hasKey(key) })
}

// read takes the key of a running import for absent. A user's key of that name has other content.
func (f Filter) read(s content.Server, db int, keys []string) ([]content.Value, error) {
	values, err := content.ReadWithBuckets(s, db, keys, f.hasKey)
	i := slices.IndexFunc(keys, func(key string) bool { return walker.IsOwnKey(db, key) })
	if err != nil || i < 0 || values[i].Type != "hash" {
		return values, err
	}
	replies, err := s.Pipeline(db, [][]string{append([]string{"HMGET", keys[i]}, importer.MarkerIDFields...)})
	if err == nil && slices.ContainsFunc(replies[0].Strings(), importer.HasMarkerID) {
		values[i] = content.Value{}
	}
	return values, err
}
