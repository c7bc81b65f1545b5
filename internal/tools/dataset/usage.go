package dataset

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/keyusage"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// UsageOptions say how keys are summed up.
type UsageOptions struct {
	Separators string
	// Scan is for a running server. Its choice of keys is replaced with the Filter.
	Scan keyusage.ScanOptions
}

// Usage measures the keys of any source that Open takes. Of a file it holds one value at a time.
func Usage(ctx context.Context, ui *terminal.UI, source string, o Options, u UsageOptions) (*keyusage.Tree, error) {
	if isServer(source) {
		r, err := openRunning(ctx, source, o)
		if err != nil {
			return nil, err
		}
		defer r.Close()
		return r.usage(ctx, u)
	}
	tree := keyusage.NewTree(u.Separators)
	var info Info
	err := readStored(ctx, ui, source, o, &info, func(file io.Reader) error { return measureFile(file, o.Filter, tree) })
	for _, gap := range info.Gaps {
		ui.Warnf("%s", gap)
	}
	tree.Name = info.Name
	return tree, err
}

// ClusterUsage is Usage for a cluster whose address has been chosen, and whose login is known.
func ClusterUsage(ctx context.Context, a *clusterclient.Admin, f Filter, u UsageOptions) (*keyusage.Tree, error) {
	r := &running{name: a.Addr, filter: f, masters: &masters{admin: a, seeds: a.Given()}}
	err := r.connect(ctx)
	if refusal, _ := errors.AsType[respclient.ReplyError](err); strings.HasPrefix(string(refusal), "NOAUTH") {
		return nil, clusterclient.ErrPassword
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return r.usage(ctx, u)
}

// measureFile adds each key with the size that it would have in a node.
func measureFile(file io.Reader, f Filter, tree *keyusage.Tree) error {
	unpacked, _, err := unpack(file)
	if err != nil {
		return err
	}
	in, err := rdb.NewReader(unpacked)
	if err != nil {
		return err
	}
	db := 0
	in.KnowsModule = store.KnowsModule
	in.OnUnsupported = func(rec *rdb.Record, _ string) {
		if f.has(db, string(rec.Name)) {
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
			if in.Err() == nil && f.has(db, name) {
				it := store.NewItem(name, value, rec.Deadline, 0)
				tree.Add(keyusage.Key{DB: db, Name: name, Type: it.Kind().String(), Bytes: it.Size(), Expires: rec.Deadline != 0})
			}
		}
	}
}

// usage starts over with an empty tree after any change of masters, so that no key is counted twice.
func (r *running) usage(ctx context.Context, u UsageOptions) (tree *keyusage.Tree, err error) {
	u.Scan.Wants = r.filter.has
	err = r.onStableMasters(ctx, func() error {
		databases, usedMemory, err := r.survey()
		if err != nil {
			return err
		}
		tree = keyusage.NewTree(u.Separators)
		tree.Name = r.name
		if len(r.filter.Keys) == 0 && len(r.filter.Databases) == 0 {
			tree.UsedMemory = usedMemory
		}
		return tree.Scan(ctx, databases, u.Scan)
	})
	return tree, err
}

// survey returns the chosen databases that have keys, on each master, and the memory that all masters use.
func (r *running) survey() (databases []keyusage.Database, usedMemory int64, _ error) {
	for _, n := range r.nodes {
		// A server that is loading answers INFO, but has not all its databases yet. It refuses a scan.
		if _, err := respclient.Check(n.conn.Do("SCAN", "0", "COUNT", "1")); isPassing(err) {
			return nil, 0, err
		}
		v, err := respclient.Check(n.conn.Do("INFO"))
		if err != nil {
			return nil, 0, err
		}
		info := respclient.ParseInfo(v.Str)
		used, _ := strconv.ParseInt(info["used_memory"], 10, 64) // It is 0 if the server does not tell.
		usedMemory += used
		for _, name := range slices.Sorted(maps.Keys(info)) {
			if db, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil && r.filter.hasDatabase(db) {
				databases = append(databases, keyusage.Database{Server: n.server, Number: db})
			}
		}
	}
	return databases, usedMemory, nil
}
