package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
	"github.com/redoubtdb/redoubt/internal/app/tools/rollout"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// checkPatience covers the first upload to the archive.
const checkPatience = 2 * time.Minute

// rolloutFlags are those of all commands that carry the folder of init to the machines.
type rolloutFlags struct {
	rollout.Run
	dirs, except []string
	ssh          string
}

func (o *rolloutFlags) addTo(cmd *cobra.Command) *cobra.Command {
	f := cmd.Flags()
	f.StringArrayVar(&o.dirs, "dir", []string{provision.DefaultDir}, "the `folder` of redoubt init; repeat it for each shard")
	f.StringVar(&o.ssh, "ssh", "ssh", "`command` that logs in, with options such as \"ssh -l admin\"")
	f.BoolVar(&o.Yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&o.DryRun, "dry-run", false, "show the plan, but change no machine")
	f.DurationVar(&o.Patience, "patience", 10*time.Minute, "how long to wait for a node to catch up, or for a password to go out of use")
	return cmd
}

// addInstalling adds the flags of the commands that set machines up.
func (o *rolloutFlags) addInstalling(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&o.except, "except", nil, "`items` to leave out of the production check")
	cmd.Flags().StringVar(&o.Package, "package", "", "a .deb or .rpm `file` to install on each machine that does not have it")
}

// run opens the folders for the command's work.
func (o *rolloutFlags) run(cmd *cobra.Command, work func() error) error {
	words, err := splitargs.Split([]byte(o.ssh))
	if err != nil || len(words) == 0 {
		return errors.New("--ssh takes a command, with quotes in pairs")
	}
	for _, word := range words {
		o.SSH = append(o.SSH, string(word))
	}
	for _, dir := range o.dirs {
		f, err := provision.Open(provision.Init{Dir: dir, CADays: caDays, NodeDays: nodeDays})
		if err != nil {
			return err
		}
		o.Folders = append(o.Folders, f)
	}
	o.UI = newUI(cmd)
	defer o.Close()
	return work()
}

func (o *rolloutFlags) runAndCheck(cmd *cobra.Command, work func() error) error {
	if err := o.run(cmd, work); err != nil || o.DryRun {
		return err
	}
	a, err := o.Admin(cmd.Context())
	if err != nil {
		return err
	}
	patience := min(checkPatience, o.Patience)
	o.UI.Printf("running the production check, which gives an item up to %s to pass", patience.String())
	return checkProduction(cmd, a, clusteradmin.Check{Patience: patience, Except: o.except})
}

func applyCommand() *cobra.Command {
	o := new(rolloutFlags)
	cmd := o.addTo(&cobra.Command{
		Use:   "apply",
		Short: "Make the machines match the folder of redoubt init",
		Long: `Make the servers and the proxies match the folder of "redoubt init". The command logs in at each host with your
ssh, becomes root with sudo, shows its plan and asks. It installs what differs, starts new nodes, removes retired ones,
restarts nodes one at a time where that is needed, and updates the proxies. It ends with the production check, and
with its exit status. This machine must reach the nodes' client port too.

With --package it installs or upgrades Redoubt. A running node gets the package just before its own restart.

A second run changes nothing, and a run that was interrupted can be repeated. The command stops before any change if a
host that is to stay is out of reach. It never begins a second cluster: after the loss of all nodes, run "redoubt rebuild".

What you have changed on a machine stays, as with "redoubt install". A setting changes only if a flag of "redoubt init"
has changed it since the last run.`,
		Example: `  redoubt apply --package redoubt_` + release + `_amd64.deb
  redoubt apply --ssh 'ssh -l admin' --dry-run`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.runAndCheck(cmd, func() error { return o.Apply(cmd.Context()) })
		},
	})
	o.addInstalling(cmd)
	cmd.Flags().BoolVar(&o.NewCluster, "new-cluster", false, "on the first run, begin an empty cluster although the archive has another")
	return cmd
}

func rebuildCommand() *cobra.Command {
	o, b := new(rolloutFlags), rollout.Rebuild{}
	cmd := o.addTo(&cobra.Command{
		Use:   "rebuild [HOST...] [-- RESTORE_FLAG...]",
		Short: "Set up new machines after the loss of all nodes, and restore the archive",
		Long: `Begin a new cluster with the folder's secrets, and restore the archive into it, with the users and the settings.
The nodes serve no client until the data are back. The proxies are updated last. Without HOST, the new servers have the
addresses of the lost ones. With shards, the folders share the hosts out in their order.

Writes that had not reached the archive are lost. So the command refuses while any server of the folder has data. Former
servers that are out of reach must stay off for good.

The restore runs on the first server. Flags behind -- go to it, and may name files there. The command reaches the
machines as "redoubt apply" does, and can be repeated if it is interrupted.`,
		Example: `  redoubt rebuild --package redoubt_` + release + `_amd64.deb
  redoubt rebuild 10.0.0.4 10.0.0.5 10.0.0.6 --zones a,b,c -- --to-time "1h ago"`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			b.Hosts = args
			if cmd.ArgsLenAtDash() >= 0 {
				b.Hosts, b.RestoreFlags = args[:cmd.ArgsLenAtDash()], args[cmd.ArgsLenAtDash():]
			}
			return o.runAndCheck(cmd, func() error { return o.Rebuild(cmd.Context(), b) })
		},
	})
	o.addInstalling(cmd)
	cmd.Flags().StringSliceVar(&b.Zones, "zones", nil, "comma-separated `zones` of the hosts, in their order")
	return cmd
}

func rotateCommand() *cobra.Command {
	o, rotation := new(rolloutFlags), rollout.Rotation{}
	names := []string{"ca"}
	for _, s := range provision.Secrets {
		names = append(names, s.Name)
	}
	cmd := o.addTo(&cobra.Command{
		Use:   "rotate " + strings.Join(names, "|"),
		Short: "Replace the authority or a password of a cluster of redoubt init",
		Long: `Replace a secret in the folder of "redoubt init" and in its cluster, which keeps serving. The command shows its plan
and asks. If it is interrupted, the same command goes on.

app, monitor, admin and proxy are the passwords of users. The user first gets a second password, which is saved in the
folder. The command then names those who still use another one, and waits until nobody has for --unused-for. Only then
does it remove the others. It creates the users app and monitor if the cluster lacks them. To choose the password, write
it into the secret's file with .next added, such as secrets/app-password.next.

nodes is the secret by which the nodes know each other.

ca is the certificate authority. Once all nodes and proxies trust the new one, the command asks again, so that you can
give ca.crt to the clients that use no proxy. With --yes it does not wait for those.`,
		Example: `  redoubt rotate app
  redoubt rotate admin --cut-off-clients
  redoubt rotate ca`,
		Args:      oneArg,
		ValidArgs: names,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch i := slices.Index(names, args[0]); i {
			case -1:
				return fmt.Errorf("there is no secret %q; give one of %s", args[0], strings.Join(names, ", "))
			case 0:
				o.LeaveProxies = rotation.CutOff
				return o.run(cmd, func() error { return o.RotateAuthority(cmd.Context()) })
			default:
				return o.run(cmd, func() error { return o.RotateSecret(cmd.Context(), provision.Secrets[i-1], rotation) })
			}
		},
	})
	cmd.Flags().DurationVar(&rotation.Unused, "unused-for", time.Minute, "how long a former password must have been out of use")
	cmd.Flags().BoolVar(&rotation.CutOff, "cut-off-clients", false,
		"remove the former passwords at once, as after a leak; for ca, go on although the folder does not name all proxies")
	return cmd
}
