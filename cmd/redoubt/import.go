package main

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/importer"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
)

func importCommand() *cobra.Command {
	a := new(clusterclient.Admin)
	var o importer.Options
	stop := false
	cmd := &cobra.Command{
		Use:   "import FILE|redis://[[user]:password@]host[:port]|rediss://...|--stop",
		Short: "Import Redis data into a running cluster",
		Long: `Import Redis data into a running cluster from a dump.rdb, an appendonlydir or its manifest, the
appendonly.aof of Redis 6 and older, or standard input (-). Files may be gzipped. Expired keys are skipped,
and the others keep their expiry times.

If the cluster already holds data, a file import needs --replace or --merge to decide which value wins.
Replicating a running Redis removes all data of the cluster, which only --remove-all-data allows.

An import that would lack or alter a key, an expiry time or a search index fails, unless a flag gives that up.

An RDB file is streamed. An append-only file is first replayed in this process, which needs as much memory as
Redis did, and only the result is sent. Nothing is sent from a damaged append-only file.

Given a running Redis, the cluster replicates from it and takes no other writes. The command exits once the
cluster has caught up, and replication continues until --cut-over or --stop. With --cut-over, the source's
writers are paused briefly, the cluster takes over, and the source refuses writes from then on, which is saved
in its configuration file. If the source loses data in a restart, the cluster keeps its copy. The source's
Sentinels are pointed to the cluster's leader, also after later leader changes, and their clients follow.
A source without PSYNC, such as a managed service, is copied key by key.

--dry-run reads a whole file, or examines a running Redis, and says what would stop the import. Like --cut-over, it has each
Sentinel monitor the nodes for a moment, to see that it can reach them.

If the source is a Redis Cluster, or the cluster has several shards, this command does the replication itself
and must keep running. Name any node on each side. Run it a second time with --cut-over or --stop to end it.

The source's password can also be given in ` + importer.SourcePasswordEnv + `, or in the file that
` + importer.SourcePasswordEnv + clusterclient.FileSuffix + ` names. Sentinels with a password of their own need
` + importer.SentinelPasswordEnv + `.

rediss:// connects with TLS. The nodes use their own tls-ca-cert-file and certificate, and --cut-over uses
--cacert, --cert and --key. If only the source uses TLS, --sni is the same as --source-sni. With another name
than the source's host, this command does the replication itself.

If the cluster has an archive, --cut-over prints the "redoubt diff" that compares the source with it.`,
		Example: `  redoubt import /var/lib/redis/dump.rdb --addr 10.0.0.1:6379
  redoubt import /var/lib/redis/appendonlydir --merge
  redoubt import redis://:secret@10.0.0.9:6379 --addr 10.0.0.1:6379 --dry-run
  redoubt import redis://:secret@10.0.0.9:6379 --addr 10.0.0.1:6379
  redoubt import redis://:secret@10.0.0.9:6379 --addr 10.0.0.1:6379 --cut-over`,
		Args: func(cmd *cobra.Command, args []string) error {
			if stop {
				return noArgs(cmd, args)
			}
			return oneArg(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			source := cmp.Or(args...)
			o.SourceFiles = a.Options.Files
			if !a.Options.TLS && strings.HasPrefix(source, "rediss://") {
				a.Options.Files = certreload.Paths{} // The files are meant for the source only.
				o.SourceServerName = cmp.Or(o.SourceServerName, a.Options.ServerName)
				a.Options.ServerName = ""
			}
			if err := checkConnection(a); err != nil {
				return err
			}
			if stop {
				return importer.Stop(cmd.Context(), a, newUI(cmd))
			}
			return importer.Run(cmd.Context(), a, newUI(cmd), source, o)
		},
	}
	connectionFlags(a, cmd.Flags())
	cmd.Flags().BoolVar(&o.Replace, "replace", false, "overwrite the keys that the source has too, and keep all others")
	cmd.Flags().BoolVar(&o.Merge, "merge", false, "keep existing keys")
	cmd.Flags().BoolVar(&o.CutOver, "cut-over", false, "take over from the running Redis once the cluster has caught up")
	cmd.Flags().DurationVar(&o.MaxPause, "max-pause", importer.MaxPauseDefault, "cancel a cut-over that pauses the source's writers for longer")
	cmd.Flags().BoolVar(&o.SkipUnsupported, "skip-unsupported", false, "skip unsupported data, such as module values")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "check whether the source can be imported, but change nothing")
	cmd.Flags().BoolVar(&o.DryRun, "check", false, "the same as --dry-run")
	cmd.Flags().BoolVar(&o.RemoveAllData, "remove-all-data", false, "allow the import of a running Redis to remove all data of the cluster")
	cmd.Flags().BoolVar(&o.LoseFailedWrites, "lose-failed-writes", false, "go on even if some writes of the source or its append-only file failed here")
	cmd.Flags().BoolVar(&o.LoseRecentWrites, "lose-recent-writes", false, "accept a cut-off append-only file, or a key-by-key copy that may miss writes")
	cmd.Flags().BoolVar(&o.LoseSampleTimes, "lose-sample-times", false, "accept samples of TS.INCRBY and TS.DECRBY that get the time of their import")
	cmd.Flags().BoolVar(&o.LoseEvictedKeys, "lose-evicted-keys", false, "let the cluster evict keys to make room, imported ones or its own")
	cmd.Flags().BoolVar(&o.AllowWritableSource, "allow-writable-source", false, "cut over although a restart or failover would let the source take writes again")
	cmd.Flags().BoolVar(&o.LeaveSentinels, "leave-sentinels", false, "do not notify the source's Sentinels of the cut-over")
	cmd.Flags().StringVar(&o.SourceServerName, "source-sni", "", "`name` that the source's certificates must have (default: its host)")
	cmd.Flags().BoolVar(&stop, "stop", false, "abort the import of a running Redis and remove all data of the cluster")
	cmd.MarkFlagsMutuallyExclusive("replace", "merge")
	cmd.MarkFlagsMutuallyExclusive("remove-all-data", "merge")
	cmd.MarkFlagsMutuallyExclusive("stop", "cut-over", "check")
	cmd.MarkFlagsMutuallyExclusive("stop", "cut-over", "dry-run")
	return cmd
}
