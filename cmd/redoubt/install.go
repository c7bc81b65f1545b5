package main

import (
	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
)

func installCommand() *cobra.Command {
	o := &provision.Install{Machine: thisMachine{}}
	cmd := &cobra.Command{
		Use:   "install FILE",
		Short: "Put a file of redoubt init in place on this machine",
		Long: `Put the contents of a file of "redoubt init" into /etc/redoubt, or those of app.proxy into /etc/redoubt-proxy,
where only the service can read them. It needs the installed package, and sudo. If the archive is an empty folder, that is
given to the service too.

It changes nothing if the file is for another server, if another node's data are here, or if the running cluster refuses
the file's secrets. It is safe to repeat and to interrupt. Its last line is "nothing was changed", or begins with "changed:".

On a machine that is installed already, it keeps what was changed there since, by hand or by CONFIG REWRITE. From a newer
file it takes the list of nodes, and for a proxy also the authorities and the password. It restarts nothing, but says if
a restart is needed. The file "installed" beside the settings records what it has taken.

With --renew it replaces the node's certificate, and its key if that differs. With --authority it replaces the
authorities that the node trusts, unless a running node would lose that trust. Neither needs a restart. A proxy is
updated in the same way with and without these flags.`,
		Example: `  sudo redoubt install redoubt.node --start
  sudo redoubt install app.proxy --start
  sudo redoubt install redoubt.node --renew`,
		Args: oneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = args[0]
			return o.Run(cmd.Context(), newUI(cmd))
		},
	}
	cmd.Flags().BoolVar(&o.Start, "start", false, "start the service, now and at every boot")
	cmd.Flags().BoolVar(&o.Renew, "renew", false, "replace only the node's certificate")
	cmd.Flags().BoolVar(&o.Authority, "authority", false, "replace only the authorities that the node trusts")
	cmd.Flags().StringSliceVar(&o.Take, "take", nil, "`names` of settings that an installed node takes from the file too, such as zone")
	cmd.MarkFlagsMutuallyExclusive("renew", "authority", "take")
	return cmd
}

// thisMachine is the provision.Machine on which the program runs.
type thisMachine struct{ provision.System }

func (thisMachine) OwnHost(addrs, ports []string) (string, error) {
	return ownaddr.OfInit(addrs).Find(addrs, ports)
}

func (thisMachine) StoredNodeID(dir string) (string, error) {
	id, err := join.StoredIdentity(dir)
	return id.NodeID, err
}
