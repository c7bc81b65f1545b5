package main

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/tools/devcluster"
)

func devCommand() *cobra.Command {
	o := devcluster.Options{Version: version}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a cluster of three nodes on this machine",
		Long: `Run a local cluster for evaluation and development. It has three nodes, each in its own process, that
listen on the loopback address without a password. When the cluster is ready, the command prints the addresses
and some things to try, including a failover. If a default port is in use, the nodes take the next free ones.

Each node's data directory and log (n1.log, n2.log, ...) are kept in --dir. The next run continues with that
data, with the same ports if they are free, and with n1 as the leader. A node whose directory was deleted is
removed and joins as a new node. Delete --dir to start over. The folder "archive" in it has every write of
the last seven days, so that a mistake can be undone.

Beside the nodes runs "redoubt proxy", at whose port the crash of a node is only a pause. Its log is proxy.log.

With --shards, several such clusters share the slots evenly, and clients use the Redis Cluster protocol. The
nodes of the second shard are s2n1, s2n2, and so on. A later run can add shards, but cannot go back to fewer.

A node that exits, for example after kill -9, is not restarted, but the command to restart it is printed.
Ctrl-C or SIGTERM stops all nodes gracefully, and a second signal kills them.`,
		Example: `  redoubt dev
  redoubt dev --shards 3
  redoubt dev --dir /tmp/playground --port 7000 --raft-port 8000`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := devcluster.Run(cmd.Context(), cmd.OutOrStdout(), o, cmd.Flags().Changed); err != nil {
				return fmt.Errorf("dev: %w", err)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", "./data", "`directory` of all data and logs")
	f.IntVar(&o.Port, "port", 6379, "client port of the first node; the others use the following ports")
	f.IntVar(&o.RaftPort, "raft-port", 7379, "peer port of the first node; the others use the following ports")
	f.IntVar(&o.HTTPPort, "http-port", 8379, "HTTP port (metrics and console) of the first node; the others use the following ports; 0 disables HTTP")
	f.IntVar(&o.StandalonePort, "standalone-port", 0, "port at which the first node is a standalone master; the others use the following ports; 0 for none (default with the proxy: 6390)")
	f.IntVar(&o.ProxyPort, "proxy-port", 6420, "port of the proxy; 0 for none, which is the default with --port")
	f.IntVar(&o.HTTPAPIPort, "http-api-port", 8079, "port at which the first node takes commands over HTTP; the others use the following ports; 0 for none")
	f.BoolVar(&o.NoArchive, "no-archive", false, "keep no archive")
	f.IntVar(&o.Nodes, "nodes", 3, "number of nodes in each shard, 1 to "+strconv.Itoa(devcluster.NodesMax))
	f.IntVar(&o.Shards, "shards", 1, "number of shards, 1 to "+strconv.Itoa(devcluster.ShardsMax))
	return cmd
}
