package main

import (
	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
)

func initCommand() *cobra.Command {
	o := &provision.Init{CADays: caDays}
	cmd := &cobra.Command{
		Use:   "init [HOST...]",
		Short: "Write the secrets, certificates and settings of a cluster",
		Long: `Write all that a production cluster needs into one folder, and print what to type next. Run it on your own
machine. It needs no network. Each HOST is an address that its server has, or a name for one.

"redoubt apply" then makes the machines match the folder. For other ways to do that, the folder has a file HOST.node for
each server and app.proxy for the applications' machines, which "redoubt install" takes. The file env sets up your shell
for the tools, and prometheus.yml is for Prometheus. The key of the certificate authority stays in the folder, so keep
that safe.

It is safe to repeat and to interrupt, and never replaces a secret or a file that you have edited. It remembers hosts
and settings in cluster.json. A changed flag, --add, --retire and --renew change only the folder.

The cluster begins when all hosts of the first run are there, and no later run changes that list. If you have mistyped
one of them and the cluster has never begun, move the folder away and start again.

"redoubt rotate" changes a password or the authority. If you change a password in another way, put the new one into its
file in secrets/, and run this again. By hand, the authority changes in three steps: --new-authority, --renew and
--drop-authority. Install the files everywhere after each step.

For a further shard, first copy secrets/, ca.crt and ca.key into its --dir.

If the folder is lost, --from makes a new one for the running cluster. It takes a folder with copies of a server's
/etc/redoubt and a proxy's /etc/redoubt-proxy, and includes the first step of a change of the authority.`,
		Example: `  redoubt init 10.0.0.1 10.0.0.2 10.0.0.3 --zones a,b,c --proxies 10.0.0.7
  redoubt init db1 db2 db3 --archive-url s3://bucket/db --archive-credentials bucket.env
  redoubt init 10.0.0.4 --add --zones d
  redoubt init 10.0.0.1 --retire
  redoubt init --renew`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, hosts []string) error {
			o.Hosts = hosts
			return o.Run(newUI(cmd))
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", provision.DefaultDir, "the cluster's `folder`, created if necessary")
	f.StringSliceVar(&o.Zones, "zones", nil, "comma-separated `zones` of the hosts, in their order; servers that may fail together have the same one")
	f.StringSliceVar(&o.Proxies, "proxies", nil, "comma-separated `hosts` of all your applications' machines, on which redoubt apply keeps a proxy")
	f.StringVar(&o.MaxMemory, "maxmemory", "", "`size` to which the data are limited, at most 40 % of a server's memory (default: 1gb)")
	f.StringVar(&o.ArchiveURL, "archive-url", "", "`URL` of the continuous backup: s3://bucket/prefix, or file:///mnt/path for a folder that all servers share")
	f.StringVar(&o.CredentialsFile, "archive-credentials", "", "`file` with the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=... for a bucket")
	f.BoolVar(&o.Add, "add", false, "add the hosts as further nodes, which can only join the cluster")
	f.BoolVar(&o.Renew, "renew", false, "make new certificates for the hosts, or for all if none is named")
	f.BoolVar(&o.Retire, "retire", false, "take hosts that leave the cluster out of the folder and its lists of nodes")
	f.BoolVar(&o.NewAuthority, "new-authority", false, "make a new certificate authority, which is trusted beside the former one")
	f.BoolVar(&o.DropAuthority, "drop-authority", false, "stop trusting the former authority")
	f.StringVar(&o.From, "from", "", "`folder` with copies of /etc/redoubt and /etc/redoubt-proxy, to replace a lost folder")
	f.IntVar(&o.NodeDays, "days", nodeDays, "validity of the nodes' new certificates in `days`")
	cmd.MarkFlagsMutuallyExclusive("add", "retire", "new-authority", "drop-authority", "from")
	cmd.MarkFlagsMutuallyExclusive("renew", "retire", "new-authority", "drop-authority", "from")
	for _, setting := range []string{"zones", "maxmemory", "archive-url"} {
		cmd.MarkFlagsMutuallyExclusive("retire", setting)
	}
	return cmd
}
