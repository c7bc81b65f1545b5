package dataset

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/importer"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/measure/keyusage"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// UsageOptions say how keys are summed up.
type UsageOptions struct {
	Separators string
	// Scan is for a running server. Its choice of keys is replaced with the Filter.
	Scan keyusage.ScanOptions
	// AllowIncomplete accepts a result that leaves out keys which were chosen.
	AllowIncomplete bool
}

// checkComplete fails if chosen keys were not measured, unless that is allowed.
func (u UsageOptions) checkComplete(tree *keyusage.Tree, gaps []string) error {
	if tree.Unreadable > 0 {
		gaps = append(slices.Clip(gaps), terminal.Count(tree.Unreadable, "key")+" that the user may not read, or of an unknown type")
	}
	if len(gaps) == 0 || u.AllowIncomplete {
		return nil
	}
	return fmt.Errorf("not everything could be measured: %s; --allow-incomplete shows the rest", strings.Join(gaps, "; "))
}

// Usage measures the keys of any source that OpenPair takes. Of an RDB file it holds one value at a time.
func Usage(ctx context.Context, ui *terminal.UI, source string, o Options, u UsageOptions) (*keyusage.Tree, error) {
	if url, isServer := serverURL(source); isServer {
		r, err := openRunning(ctx, ui, url, o)
		if err != nil {
			return nil, err
		}
		defer r.Close()
		return r.usage(ctx, u)
	}
	tree, matches := keyusage.NewTree(u.Separators), NewMatches(o.Filter)
	wants := matches.noting(o.Filter)
	leftOut := map[string]bool{} // An append-only file may write a key many times.
	var info Info
	err := readStored(ctx, source, o, &info, importer.LocalReader{
		UI: ui, Read: func(file io.Reader) error { return measureFile(file, wants, tree) },
		OnUnsupported: func(db int, key []byte, _ string) {
			if wants(db, string(key)) {
				leftOut[strconv.Itoa(db)+" "+string(key)] = true
			}
		},
	})
	if err != nil {
		return nil, err
	}
	tree.Name, tree.Warnings = info.Name, append(info.Gaps, matches.Warnings("of "+info.Name)...)
	tree.Unreadable += int64(len(leftOut))
	if err := u.checkComplete(tree, info.Gaps); err != nil {
		return nil, err
	}
	for _, text := range tree.Warnings {
		ui.Warnf("%s", text)
	}
	tree.Warnings = append(info.Warnings, tree.Warnings...) // Those have been shown.
	return tree, nil
}

// ClusterUsage is Usage for a cluster whose address has been chosen, and whose login is known.
func ClusterUsage(ctx context.Context, ui *terminal.UI, a *clusterclient.Admin, o Options, u UsageOptions) (*keyusage.Tree, error) {
	r := newRunning(ui, a.Addr, a, o)
	if err := r.open(ctx); err != nil {
		return nil, err
	}
	defer r.Close()
	return r.usage(ctx, u)
}

// measureFile adds each key with the size that it would have in a node.
func measureFile(file io.Reader, wants func(db int, key string) bool, tree *keyusage.Tree) error {
	in, err := rdb.NewReader(file)
	if err != nil {
		return err
	}
	db := 0
	in.KnowsModule = store.KnowsModule
	in.OnUnsupported = func(rec *rdb.Record, _ string) {
		if wants(db, string(rec.Name)) {
			tree.Unreadable++
		}
	}
	for {
		switch rec, err := in.Next(); {
		case err != nil || rec.Op == rdb.End:
			return err
		case rec.Op == rdb.Database:
			db = int(rec.DB)
		case rec.Op == rdb.Key:
			name := string(rec.Name)
			value := store.ReadRDB(in, 0, store.ByRedisRules)
			if in.Err() == nil && wants(db, name) {
				it := store.NewItem(name, value, rec.Deadline, 0)
				tree.Add(keyusage.Key{DB: db, Name: name, Type: it.Kind().String(), Bytes: it.Size(), Expires: rec.Deadline != 0})
			}
		}
	}
}

// usage starts over with an empty tree after any change of masters, so that no key is counted twice.
func (r *running) usage(ctx context.Context, u UsageOptions) (tree *keyusage.Tree, err error) {
	matches := NewMatches(r.filter)
	u.Scan.Wants = matches.noting(r.filter)
	u.Scan.BeforeEstimate = r.warnOfTouching
	err = r.onStableMasters(ctx, func() error {
		databases, usedMemory, err := r.survey(ctx)
		if err != nil {
			return err
		}
		tree = keyusage.NewTree(u.Separators)
		if len(r.filter.Keys) == 0 && len(r.filter.Databases) == 0 {
			tree.UsedMemory = usedMemory
			tree.CacheBytes = r.cacheBytes()
		}
		return tree.Scan(ctx, databases, u.Scan)
	})
	if err != nil {
		return nil, err
	}
	if err := u.checkComplete(tree, r.info.Gaps); err != nil {
		return nil, err
	}
	where := "of " + r.info.Name
	if tree.Sampled {
		where = "in the sample " + where
	}
	for _, text := range append(matches.Warnings(where), r.info.Gaps...) {
		r.warn(text)
	}
	tree.Name, tree.Warnings = r.info.Name, r.info.Warnings
	return tree, nil
}

// survey returns the chosen databases of each master, and the memory that all masters use.
func (r *running) survey(ctx context.Context) (databases []keyusage.Database, usedMemory int64, _ error) {
	for _, n := range r.nodes {
		chosen, err := r.databasesOf(n)
		if err != nil {
			return nil, 0, err
		}
		used, _ := strconv.ParseInt(n.conn.Info["used_memory"], 10, 64) // It is 0 if the server does not tell.
		usedMemory += used
		for _, db := range chosen {
			databases = append(databases, keyusage.Database{
				Server: n.server, Number: db, Samples: !n.conn.IsRedoubt(),
				CheckScan: func(found int64) error { return n.conn.CheckScan(ctx, db, found) },
			})
		}
	}
	return databases, usedMemory, nil
}

// cacheBytes returns what the named caches of all masters take.
func (r *running) cacheBytes() (bytes int64) {
	for _, n := range r.nodes {
		bytes += cachekeys.SizeIn(n.conn.Info).Bytes
	}
	return bytes
}
