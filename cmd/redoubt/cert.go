package main

import (
	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/tools/certgen"
)

const (
	caDays   = 3650
	nodeDays = 825 // Some clients reject certificates that are valid for longer.
)

func certCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cert",
		Short: "Create a certificate authority and TLS certificates",
		Long: `Create a private certificate authority (CA) and certificates for nodes and clients. This is enough for
tests, and for clusters whose operators manage the CA key themselves. Key files are readable only by their
owner, and existing files are never overwritten.

A running node reloads its certificates automatically. To renew them, create new ones in another directory and
move them over the old ones.`,
		Example: `  redoubt cert ca --dir tls
  redoubt cert node n1 --host 10.0.0.1 --host n1.example.com --dir tls
  redoubt cert client alice --dir tls
  redoubt cert node n1 --host 10.0.0.1 --ca tls/ca.crt --dir renewed && mv renewed/n1.* tls/`,
	}
	return withSubcommands(cmd, caCommand(), issueCommand(true), issueCommand(false))
}

func certFlags(o *certgen.Options, cmd *cobra.Command, days int) {
	cmd.Flags().StringVar(&o.Dir, "dir", ".", "output `directory`, created if necessary")
	cmd.Flags().IntVar(&o.Days, "days", days, "validity in `days`")
}

func caCommand() *cobra.Command {
	o := new(certgen.Options)
	var name string
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Create a CA: the public ca.crt and the secret ca.key",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return o.CreateCA(cmd.OutOrStdout(), name) },
	}
	certFlags(o, cmd, caDays)
	cmd.Flags().StringVar(&name, "name", "Redoubt CA", "common `name` of the CA")
	return cmd
}

// issueCommand returns the command that issues node certificates, or else client certificates.
func issueCommand(node bool) *cobra.Command {
	o := new(certgen.Options)
	cmd := &cobra.Command{
		Use:   "client NAME",
		Short: "Create a client certificate: NAME.crt and NAME.key",
		Args:  oneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.NeedsAllDays = cmd.Flags().Changed("days")
			return o.Issue(cmd.OutOrStdout(), args[0], node)
		},
	}
	certFlags(o, cmd, nodeDays)
	cmd.Flags().StringVar(&o.CA, "ca", "", "CA certificate `file`, with its .key file next to it (default: ca.crt in --dir)")
	if node {
		cmd.Use, cmd.Short = "node NAME --host HOST...", "Create a node certificate: NAME.crt and NAME.key"
		cmd.Flags().StringSliceVar(&o.Hosts, "host", nil, "`address` or host name by which others reach the node; may be repeated")
		_ = cmd.MarkFlagRequired("host") // This fails only for an undefined flag.
	}
	return cmd
}
