package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
)

var errNoOutput = errors.New("name the file to write with -o FILE, or the standard output with -o -")

func backupCommand() *cobra.Command {
	a, o, path := new(clusterclient.Admin), backup.Options{}, ""
	cmd := &cobra.Command{
		Use:   "backup -o FILE",
		Short: "Back up a running cluster to a file",
		Long: `Write a point-in-time backup of a running cluster while clients keep writing. It is taken from the node
at --addr, or with --follower from the most up-to-date follower.

A leader first confirms that the node has every acknowledged write. If the node is cut off, removed or behind,
the command fails, and writes or replaces no file. To rescue the data of such a node, pass --lose-recent-writes.
The file is then dated by its data.

If the cluster has several shards, the file holds all of them. They are taken at the same moment from their
leaders, or with --follower from their followers. If one has no leader, nothing is written; use --this-shard then.

The file has checksums and everything that "redoubt restore" needs, including the users with the hashes of their
passwords, and the settings that the cluster keeps. It is also an RDB file that redis-server 7.0 can load, unless
it has JSON, filters or sketches. It appears under its name only once it is
complete, verified and on disk. Use -o - to write to standard output.`,
		Example: `  redoubt backup --follower -o /var/backups/redoubt-$(date +%F).rdb
  redoubt backup --addr 10.0.0.2:6379 -o - | gzip > redoubt.rdb.gz`,
		Args: argAsOutput,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if path == "" {
				return errNoOutput
			}
			return backup.Save(cmd.Context(), a, newUI(cmd), path, o)
		},
	}
	cmd.Flags().BoolVar(&o.Follower, "follower", false, "back up the most up-to-date follower instead of the node at --addr")
	cmd.Flags().BoolVar(&o.ThisShard, "this-shard", false, "back up only the shard of the node at --addr")
	cmd.Flags().StringVarP(&path, "out", "o", "", "`file` to write, - for standard output")
	currentCopyFlag(cmd, &o)
	cmd.AddCommand(verifyCommand())
	return connect(cmd, a)
}

func currentCopyFlag(cmd *cobra.Command, o *backup.Options) {
	lossFlags(cmd, &o.Accepted, safeguard.RecentWrites)
	cmd.Flags().Bool("require-leader", false, "fail unless a leader confirms that the data are current, which is the default")
	cmd.MarkFlagsMutuallyExclusive("require-leader", safeguard.RecentWrites.Flag())
}

func verifyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "verify FILE...",
		Short: "Verify the integrity of backup files",
		Long: `Verify the checksums of backup files. No cluster is needed. Corruption or truncation is reported with
its offset, and the exit status is then 1. A backup of a node that no leader had confirmed as current gets a
warning, with the time of its data. Use - to read standard input.`,
		Example: `  redoubt backup verify /var/backups/redoubt-*.rdb
  redoubt backup verify redoubt.rdb.gz`,
		Args: someArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			var errs []error
			for _, path := range args {
				if err := backup.Verify(newUI(cmd), path); err != nil {
					errs = append(errs, fmt.Errorf("%s: %w", path, err))
				}
			}
			return errors.Join(errs...)
		},
	}
}

// planFlags are those of a moment that the restore of a file takes too. With any of them it shows a plan.
var planFlags = []string{
	"keys", "db", "only-missing", "as", "to-db", "functions", "indexes", "shift-deadlines", "dry-run", "output",
	"start-over", "use-all-memory", "with-cache", "users",
}

func restoreCommand() *cobra.Command {
	a, o, r := new(clusterclient.Admin), backup.Options{}, pitr.Request{}
	var patience time.Duration
	var toDB int
	cmd := &cobra.Command{
		Use:   "restore FILE | --before COMMAND | --to-time TIME | --archive URL",
		Short: "Restore a backup or an earlier moment into a running cluster",
		Long: `Replace a running cluster's data with a backup, or with a moment from --archive. For a new cluster, start
one node with --bootstrap; the others may join before or after the restore.

The moment is --to-time, just --before a position that "redoubt archive search" has printed, or else the
newest. --before FLUSHALL, or the name of another command, stands for the position of its last use. With --keys, --db or --only-missing, only those keys come back, and all other data stay as they are.
Keys whose deadline has passed since expire at once, unless --shift-deadlines is given. That also moves
deadlines back, if the log time of the old cluster was ahead. A restore of chosen keys refuses to delete a key of
the cluster in that way.
These flags and --dry-run work with a file too. With --before or --to-time, the archive is by default that of the
cluster. It is read with your own credentials.

--only-missing names the keys that it leaves out because they exist. With --as or --to-db their old values are put
beside the new ones. Without --only-missing, those two flags copy all chosen keys. A copy never replaces a key.
A second run of --only-missing with --as or --to-db does only what the first has left.

--only-missing leaves out the cache that maxmemory-evict-keys names, unless you pass --keys or --with-cache.

The plan compares the keys with the cluster's, says whether they fit, and names what is left out.
With chosen keys, --functions and --indexes bring those back too; --only-missing by itself includes the indexes.

A whole restore into another cluster that is empty brings back the users, the password and the settings, ahead of
the data. The cluster's own passwords stay valid. In all other cases users change only with --users.

The command refuses if it knows that it would lose something or give less than was asked, and names the flag that
accepts the loss.

If several clusters or timelines could be meant, the command lists them and asks at a terminal. Otherwise it
fails, and --cluster or --timeline chooses. --yes never does.

The file is verified first. If the cluster holds data, the command asks for confirmation unless --yes is
given. Clients keep using the old data during the upload, and then all nodes switch atomically. A failure
before the switch leaves the data unchanged. Each node needs disk space for twice the file.

Under a memory limit, a backup that does not fit is refused before the upload. If it fits only without the
old data, --drop-first lets the nodes free those at the switch, once the backup is verified. They answer
LOADING until they have loaded it.

Each shard receives the keys of its slots, however many shards the backup was taken from. All shards load
their part before the first one switches. The parts need as much space in TMPDIR as the file.

Use - to read standard input. To load a dump.rdb from Redis, use "redoubt import".`,
		Example: `  redoubt restore /var/backups/redoubt-2026-12-17.rdb --addr 10.0.0.1:6379
  redoubt restore redoubt.rdb.gz --yes
  redoubt restore redoubt.rdb.gz --keys 'user:42*' --dry-run
  redoubt restore --archive s3://my-bucket/redoubt --to-time "10m ago"
  redoubt restore --before FLUSHALL --only-missing --as 'old:*'
  redoubt restore --archive data/archive --before 1234.2 --keys 'user:*' --only-missing`,
		Args: func(cmd *cobra.Command, args []string) error {
			ofOwnArchive := len(args) == 0 && (r.Before != "" || r.Time != "")
			if r.URL == "" && !ofOwnArchive {
				return cmp.Or(notAnArchive(args), needsArchive(cmd), oneArg(cmd, args))
			} else if len(args) > 0 {
				return errors.New("give either a file or --archive")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if proceed, err := backup.Approach(cmd.Context(), a, newUI(cmd), o, patience); !proceed {
				return err
			}
			if cmd.Flags().Changed("to-db") {
				r.ToDB = &toDB
			}
			if r.URL == "" && len(args) == 0 {
				if err := r.AskCluster(cmd.Context(), a, newUI(cmd)); err != nil {
					return err
				}
			}
			if r.URL == "" && !slices.ContainsFunc(planFlags, cmd.Flags().Changed) {
				return backup.Restore(cmd.Context(), a, newUI(cmd), args[0], o)
			}
			r.File, r.Accepted = cmp.Or(args...), o.Accepted
			r.CompleteAdvice = func(text string) string { return completeAdvice(cmd, text) }
			result, err := pitr.Restore(cmd.Context(), a, newUI(cmd), r, o)
			return showResult(cmd, result, err)
		},
	}
	archiveFlags(cmd, &r, func(f *pflag.FlagSet) {
		f.BoolVar(&r.OnlyMissing, "only-missing", false, "restore only keys that the cluster does not have")
		f.BoolVar(&r.WithCache, "with-cache", false, "with --only-missing, restore the keys of the named cache too")
		f.Var(notEmpty{&r.As}, "as", "put old values under this `name`, in which * stands for the key's, such as 'old:*'")
		f.IntVar(&toDB, "to-db", 0, "put old values into the database of this `number`")
		f.BoolVar(&r.StartOver, "start-over", false, "with --only-missing and --as or --to-db, forget runs that are complete or uncertain")
		f.BoolVar(&r.UseAllMemory, "use-all-memory", false, "let chosen keys take the application's last memory")
		f.BoolVar(&r.Users, "users", false, "give the users their passwords and rights of that moment; others stay")
		f.BoolVar(&r.Functions, "functions", false, "with chosen keys, restore the function libraries too")
		f.BoolVar(&r.Indexes, "indexes", false, "with chosen keys, restore the search indexes that the cluster lacks")
		f.Var(new(outputFormat("table")), "output", "output `format`: table or json")
	})
	alsoForFile(cmd, planFlags...)
	lossFlags(cmd, &o.Accepted, safeguard.RecentWrites, safeguard.SeriesRules, safeguard.ShardDifferences, safeguard.LivingKeys,
		safeguard.EvictedKeys, safeguard.Exactness, safeguard.Users, safeguard.Settings, safeguard.Feeds, safeguard.OtherShards,
		safeguard.StreamState)
	cmd.MarkFlagsMutuallyExclusive("users", safeguard.Users.Flag())
	cmd.Flags().BoolVar(&o.Yes, "yes", false, "replace the cluster's data without asking")
	cmd.Flags().BoolVar(&o.IfAwaited, "if-awaited", false,
		"do nothing, and succeed, unless the cluster still waits for its first restore (await-restore)")
	cmd.Flags().DurationVar(&patience, "patience", 0, "how long to wait for the cluster to have a leader")
	cmd.Flags().BoolVar(&o.DropFirst, "drop-first", false,
		"if memory is short, free the old data before loading the new, and serve nothing meanwhile")
	cmd.Flags().BoolVar(&o.ThisShard, "this-shard", false, "restore only the slots of the shard of the node at --addr")
	return connect(cmd, a)
}

// notAnArchive refuses an archive or a running Redis in the place of a backup file.
func notAnArchive(args []string) error {
	source := cmp.Or(args...)
	if strings.HasPrefix(source, "redis://") || strings.HasPrefix(source, "rediss://") {
		return errors.New(`restore takes a backup or an archive; "redoubt import" copies the data of a running Redis`)
	}
	info, err := os.Stat(source)
	isFolder := err == nil && info.IsDir()
	if isFolder || strings.Contains(source, "://") {
		return errors.New(`that is no backup file; an archive or a node's data directory goes after --archive, ` +
			`and "redoubt import" loads the appendonlydir of Redis`)
	}
	return nil
}

func exportCommand() *cobra.Command {
	a, o, path, r := new(clusterclient.Admin), backup.Options{}, "", pitr.Request{}
	cmd := &cobra.Command{
		Use:   "export -o FILE",
		Short: "Export a running node's data or an earlier moment as an RDB file",
		Long: `Export a running node's data as an RDB file for Redis 7.0 or later, or for "redoubt import". The file
is a point-in-time copy at the printed log index. Any member can export, and keeps serving meanwhile.
Redis needs its modules to load JSON documents, filters, sketches and time series.

The command fails, and writes or replaces no file, if no leader confirms that the node has every acknowledged
write. It also fails if Redis would load the file without something that the data have, such as the TTLs of hash
fields. The error names the flag that accepts the loss.

If the cluster has several shards, the file holds all of them, taken from their leaders.

With --archive no cluster is needed. The file then has the moment of --to-time or --before, or else the
newest, and "redoubt restore" takes it too.

The file appears under its name only once it is complete, verified and on disk.`,
		Example: `  redoubt export --addr 10.0.0.2:6379 -o dump.rdb
  redoubt export --addr 10.0.0.2:6379 -o - | gzip > dump.rdb.gz
  redoubt export --archive s3://my-bucket/redoubt --to-time "yesterday 18:00" -o dump.rdb`,
		Args: argAsOutput,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.URL == "" {
				path = exportPath(cmd, path)
			} else if err := new(outputFormat).Set(cmd.Flag("output").Value.String()); err != nil {
				return err
			}
			if path == "" && !r.DryRun {
				return errNoOutput
			}
			if r.URL != "" && cmd.Flag("key").Changed {
				return errors.New("--key is for TLS: --keys chooses keys, and --identity names the archive's key")
			} else if r.URL != "" {
				r.Accepted = o.Accepted
				return exportMoment(cmd, r, path, o.ThisShard)
			}
			if err := cmp.Or(needsArchive(cmd), checkConnection(a)); err != nil {
				return err
			}
			err := backup.Export(cmd.Context(), a, newUI(cmd), path, o)
			return showResult(cmd, map[string]string{"operation": "export", "file": path}, err)
		},
	}
	archiveFlags(cmd, &r, func(*pflag.FlagSet) {})
	cmd.Flags().String("output", "table", "`format` of the summary: table or json; -o names the file")
	cmd.Flags().BoolVar(&o.ThisShard, "this-shard", false, "export only the shard of the node at --addr")
	cmd.Flags().BoolVar(&o.Indexes, "for-redis-search", false, "add the search indexes for Redis 8; a server without search cannot load the file")
	currentCopyFlag(cmd, &o)
	lossFlags(cmd, &o.Accepted, safeguard.FieldTTLs, safeguard.StreamState, safeguard.Indexes, safeguard.ShardDifferences,
		safeguard.Exactness)
	cmd.MarkFlagsMutuallyExclusive("for-redis-search", "archive")
	cmd.MarkFlagsMutuallyExclusive("require-leader", "archive")
	cmd.Flags().StringVarP(&path, "out", "o", "", "`file` to write; - for standard output")
	connectionFlags(a, cmd.Flags())
	return cmd
}

// exportPath returns the file for the export of a running cluster, given the value of --out. --output was the first
// name of that flag, so it still names the file if --out is missing. It is a format only beside a file of --out.
func exportPath(cmd *cobra.Command, out string) string {
	output := cmd.Flag("output")
	if !output.Changed || out != "" && out != "-" {
		return out
	}
	name := output.Value.String()
	_ = output.Value.Set("table") // A string takes any value.
	if out == "" && new(outputFormat).Set(name) == nil {
		cmd.PrintErrf("warning: without -o, --output names the file, so the RDB file will be called %q; "+
			"to choose the format of the summary, use -o FILE --output %s\n", name, name)
	}
	return cmp.Or(out, name)
}

func exportMoment(cmd *cobra.Command, r pitr.Request, path string, thisShard bool) error {
	ui := newUI(cmd)
	if path == "-" && wantsJSON(cmd) {
		return errors.New("-o - and --output json both need the standard output")
	} else if path == "-" {
		ui.Out = cmd.ErrOrStderr()
	}
	result, err := pitr.Export(cmd.Context(), ui, r, path, cmd.OutOrStdout(), thisShard)
	return showResult(cmd, result, err)
}
