package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/dataset"
	"github.com/redoubtdb/redoubt/internal/base/measure/keyusage"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

type usageFlags struct {
	cluster         clusterclient.Admin
	from            dataset.Options
	detail          keyusage.Detail
	separators      string
	all             bool
	allowIncomplete bool
}

func usageCommand() *cobra.Command {
	u := usageFlags{from: dataset.Options{Version: version}}
	cmd := &cobra.Command{
		Use:   "usage [[EARLIER] SOURCE]",
		Short: "Show which keys fill the memory, or what has grown",
		Long: `Sum up the memory of keys by the prefixes of their names, and list the largest keys. Nothing is written.
Ids are folded, so user:17:cart counts under user:*:cart. So are names of which one place has more than 64,
except the large ones. NO TTL is the share of a prefix's bytes that never expires.

Without a source, the cluster at --addr is measured, with all its shards. A source is written as for redoubt
diff: the URL of a Redis, Valkey or Redoubt, an RDB file, append-only files, a backup, the standard input, or a
moment of an archive. Given two sources, the command shows what has grown from the first to the second.

A running server is sampled for a few seconds, up to 100,000 keys of each database and shard. A sample can
miss a few huge keys, which --all finds. The user needs +@read +info +select +cluster|slots. A node without a
leader, or a replica without its master, is refused unless you give --allow-stale. For such
a node the user also needs +redoubt|consistency.

Sizes are those of the server's MEMORY USAGE. With --all, a Redis looks at every element of a collection, which
delays its other clients while it measures a huge one. If a server refuses that command, sizes are estimated
from the values, and the result says so. The keys of a file count as they would in Redoubt, and are read one at
a time. Append-only files and a moment of an archive are rebuilt in memory first.`,
		Example: `  redoubt usage --addr 10.0.0.1
  redoubt usage redis://:secret@10.0.0.9 --all --keys 'user:*'
  redoubt usage dump.rdb --separators ':._' --json
  redoubt usage "s3://my-bucket/redoubt@24h ago" redis://10.0.0.1`,
		Args: u.check,
		RunE: func(cmd *cobra.Command, sources []string) error {
			r, err := u.measure(cmd, sources)
			if err != nil {
				return err
			}
			return show(cmd, r, func(w io.Writer) error { return printUsage(w, r) })
		},
	}
	f := cmd.Flags()
	f.BoolVar(&u.all, "all", false, "count every key of a running server, not a sample")
	f.StringArrayVar(&u.from.Keys, "keys", nil, "count only the keys that match this `pattern`, as in KEYS; repeatable")
	f.IntSliceVar(&u.from.Databases, "db", nil, "count only these databases, given by `number`")
	f.StringVar(&u.separators, "separators", keyusage.DefaultSeparators, "the `characters` that end a prefix")
	f.IntVar(&u.detail.Depth, "depth", 3, "show this many levels of the tree")
	f.IntVar(&u.detail.Limit, "limit", 10, "show this many prefixes below each prefix")
	f.IntVar(&u.detail.Largest, "largest", 10, "list this many of the largest keys")
	f.BoolVar(&u.allowIncomplete, "allow-incomplete", false, "leave out the keys, databases and shards that cannot be read, instead of failing")
	currencyFlags(cmd, &u.from)
	connectionFlags(&u.cluster, f)
	locationFlags(&u.from.Archive, f)
	outputFlag(cmd)
	return cmd
}

func (u *usageFlags) check(cmd *cobra.Command, sources []string) error {
	switch {
	case len(sources) > 2 || slices.Contains(sources, ""):
		return fmt.Errorf("there can be two sources at most, and none may be empty; %s", howToCall(cmd))
	case len(sources) > 0 && cmd.Flags().Changed("addr"):
		return errors.New("--addr cannot be used with a source; write the server as another source, redis://host:port")
	case u.detail.Depth < 1 || u.detail.Limit < 1:
		return errors.New("--depth and --limit must be at least 1")
	case u.detail.Largest < 0 || u.detail.Largest > keyusage.LargestMax:
		return fmt.Errorf("--largest must be between 0 and %d", keyusage.LargestMax)
	case slices.ContainsFunc(u.from.Databases, func(db int) bool { return db < 0 }):
		return errors.New("--db cannot be negative")
	case slices.Contains(u.from.Keys, ""):
		return errors.New("--keys is empty")
	}
	return nil
}

func (u *usageFlags) measure(cmd *cobra.Command, sources []string) (*keyusage.Report, error) {
	ctx, stop := terminal.Interruptible(cmd.Context())
	defer stop()
	how := dataset.UsageOptions{Separators: u.separators, AllowIncomplete: u.allowIncomplete}
	if u.all {
		how.Scan.Exact, how.Scan.Progress = true, usageProgress(cmd.ErrOrStderr())
	} else {
		how.Scan.KeysMax, how.Scan.TimeMax = keyusage.SampleKeys, keyusage.SampleTime
	}
	if len(sources) == 0 {
		if err := checkConnection(&u.cluster); err != nil {
			return nil, err
		}
		tree, err := dataset.ClusterUsage(ctx, newUI(cmd), &u.cluster, u.from, how)
		if err != nil {
			return nil, err
		}
		return tree.Report(u.detail), nil
	}
	u.from.Access = u.cluster.Options
	u.from.Access.TLS = u.cluster.Options.TLS && cmd.Flags().Changed("tls") // The default is that of another server.
	sides, err := sideOptions(sources, u.from)
	if err != nil {
		return nil, err
	}
	trees := make([]*keyusage.Tree, len(sources))
	for i, source := range sources {
		if trees[i], err = dataset.Usage(ctx, newUI(cmd), source, sides[i], how); err != nil {
			return nil, fmt.Errorf("source %d: %w", i+1, err)
		}
	}
	if len(trees) == 2 {
		return trees[1].GrowthSince(trees[0], u.detail), nil
	}
	return trees[0].Report(u.detail), nil
}

func usageProgress(w io.Writer) func(keys int64) {
	const interval = 5 * time.Second
	last := time.Now()
	return func(keys int64) {
		if time.Since(last) >= interval {
			last = time.Now()
			fmt.Fprintf(w, "so far %s\n", terminal.Count(keys, "key"))
		}
	}
}

func printUsage(w io.Writer, r *keyusage.Report) error {
	head := "SIZE\tSHARE\tKEYS"
	figures := func(p keyusage.Prefix) string {
		return fmt.Sprintf("%s\t%s\t%d", terminal.FormatBytes(p.Bytes), formatShare(p.Bytes, r.Total.Bytes), p.Keys)
	}
	if r.Before != nil {
		head, figures = "GROWTH\tBEFORE\tAFTER\tKEYS", growthFigures
		printUsageSource(w, *r.Before, r.Total.BytesBefore, r.Total.KeysBefore)
	}
	printUsageSource(w, r.Source, r.Total.Bytes, r.Total.Keys)
	if r.Before != nil && (r.Before.Sampled || r.Source.Sampled) {
		fmt.Fprintln(w, "With a sample, changes of a few percent and those of single keys may be chance.")
	}
	if len(r.Total.Children) == 0 {
		return nil
	}
	table := terminal.NewTable(w)
	fmt.Fprintf(table, "\n%s\tNO TTL\tTYPES\tPREFIX\n", head)
	var printRows func(p keyusage.Prefix, indent string)
	printRows = func(p keyusage.Prefix, indent string) {
		if p.Others > 0 {
			p.Name = "(" + terminal.Count(p.Others, "other") + ")"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s%s\n",
			figures(p), formatShare(p.PersistentBytes, p.Bytes), mainTypes(p), indent, cmp.Or(p.Name, "(all)"))
		for _, child := range p.Children {
			printRows(child, indent+"  ")
		}
	}
	printRows(r.Total, "")
	printLargest(table, r)
	return table.Flush()
}

func printUsageSource(w io.Writer, s keyusage.Source, bytes, keys int64) {
	ui := terminal.New(nil, w, w)
	amount := terminal.FormatBytes(bytes) + " in " + terminal.Count(keys, "key")
	beyondKeys := "search indexes, change feeds or the server's overhead"
	if s.Sampled {
		amount = fmt.Sprintf("about %s, estimated from a sample of %d; --all counts every key", amount, s.Measured)
		beyondKeys = "large keys that the sample has missed, " + beyondKeys
	}
	ui.Printf("%s: %s", s.Name, amount)
	for _, estimate := range s.Estimates {
		ui.Printf("%s", estimate)
	}
	if s.CacheBytes > 0 {
		ui.Printf("The cache that maxmemory-evict-keys names takes %s, or %s of used_memory.",
			terminal.FormatBytes(s.CacheBytes), formatShare(s.CacheBytes, s.UsedMemory))
	}
	const overheadBytes = 4 << 20 // An empty server uses less.
	if s.Unreadable > 0 {
		ui.Printf("This leaves out %s that the user may not read, or of an unknown type.", terminal.Count(s.Unreadable, "key"))
	} else if s.UsedMemory > bytes+bytes/10+overheadBytes {
		ui.Printf("Its used_memory is %s. The rest is in %s.", terminal.FormatBytes(s.UsedMemory), beyondKeys)
	}
}

func printLargest(table io.Writer, r *keyusage.Report) {
	if len(r.Largest) == 0 {
		return
	}
	title := "LARGEST KEYS"
	if r.Source.Sampled {
		title += " OF THE SAMPLE"
	}
	fmt.Fprintf(table, "\nSIZE\tTYPE\tTTL\tDB\t%s\n", title)
	for _, k := range r.Largest {
		if k.Clipped {
			k.Name += "..."
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%s\n",
			terminal.FormatBytes(k.Bytes), terminal.Sanitize(k.Type), terminal.YesNo(k.Expires), k.DB, k.Name)
	}
}

func growthFigures(p keyusage.Prefix) string {
	growth := "+" + terminal.FormatBytes(p.Bytes-p.BytesBefore)
	if p.Bytes < p.BytesBefore {
		growth = "-" + terminal.FormatBytes(p.BytesBefore-p.Bytes)
	}
	return fmt.Sprintf("%s\t%s\t%s\t%+d",
		growth, terminal.FormatBytes(p.BytesBefore), terminal.FormatBytes(p.Bytes), p.Keys-p.KeysBefore)
}

func formatShare(part, whole int64) string {
	if whole == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f%%", 100*float64(part)/float64(whole))
}

// mainTypes names the types that take the most bytes.
func mainTypes(p keyusage.Prefix) string {
	const shownMax = 3
	names := slices.Sorted(maps.Keys(p.BytesByType))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(p.BytesByType[b], p.BytesByType[a]) })
	if len(names) > shownMax {
		names = append(names[:shownMax], "...")
	}
	return cmp.Or(terminal.Sanitize(strings.Join(names, ",")), "-")
}
