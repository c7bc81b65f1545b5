package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/recovery"
)

func recoverCommand(a *clusterclient.Admin) *cobra.Command {
	var c consent
	var force bool
	var zone recovery.ZoneOptions
	cmd := &cobra.Command{
		Use:   "recover {DIR | --zone ZONE}",
		Short: "Rebuild the cluster from one node or zone after losing a majority",
		Long: `Rebuild the cluster from the data directory of one stopped node after a majority of the voters is
permanently lost. If a majority can still be started, start it instead: that loses nothing.

The command shows what the directory holds, probes the other members, and explains what may be lost. It
changes nothing unless you confirm in a terminal or pass --yes.

The node becomes a single-node cluster, which the others join with "redoubt server --rejoin". Writes missing
from this directory are lost, even if they were acknowledged. All entries in it are kept, including any that
were never acknowledged.

Recovery is refused if the cluster still has a majority, a reachable member has more data, or the cluster was
already recovered elsewhere. --force overrides this, at the risk of two clusters taking writes, one of which
must then be discarded. A member behind a network partition looks lost, so make sure that lost nodes are
switched off.

A recovered shard is fenced: it serves no keys until all other shards have told it which slots they own. Run
this command also on a shard whose directories were put back from a copy, before any of its nodes starts.

With --zone the cluster is rebuilt from the running nodes of that zone, after the site that had the voters is
lost; --addr names one of them. The node that has the most takes over, with the newer writes that the archive
has. The nodes restart by themselves and keep their data. Those of the zone become the voters, and all others
standbys. This is done for every shard, and --force does not apply.`,
		Example: `  redoubt cluster recover /var/lib/redoubt
  redoubt cluster recover /var/lib/redoubt --yes
  redoubt cluster recover --zone b --addr 10.1.0.1 --dry-run`,
		Args: func(cmd *cobra.Command, args []string) error {
			if zone.Zone != "" {
				return cobra.ExactArgs(0)(cmd, args)
			}
			if zone.Archive != "" || zone.NoArchive || len(zone.Identities) > 0 {
				return errors.New("--archive, --no-archive and --identity need --zone")
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if zone.Zone != "" {
				if err := recoverZone(cmd, a, zone, c); err != nil {
					return fmt.Errorf("recover: %w", err)
				}
				return nil
			}
			s, err := recovery.Examine(cmd.Context(), a, args[0])
			if err != nil {
				return fmt.Errorf("recover: %w", err)
			}
			return confirmAndRecover(cmd, s, c, force)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&c.yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&c.dryRun, "dry-run", false, "show the plan and change nothing")
	f.BoolVar(&force, "force", false, "override the safety checks, at the risk of creating two clusters")
	f.StringVar(&zone.Zone, "zone", "", "recover from the running nodes of this `zone`")
	f.StringVar(&zone.Archive, "archive", "", "`URL` of the archive (default: the nodes' archive-url)")
	f.StringArrayVar(&zone.Identities, "identity", nil, "`file` with the private key of an encrypted archive; repeatable")
	f.BoolVar(&zone.NoArchive, "no-archive", false, "do without the writes that only the archive has")
	f.DurationVar(&zone.Patience, "patience", zonePatienceDefault, "how long the nodes may take to restart and catch up")
	cmd.MarkFlagsMutuallyExclusive("zone", "force")
	cmd.MarkFlagsMutuallyExclusive("archive", "no-archive")
	return cmd
}

func confirmAndRecover(cmd *cobra.Command, s *recovery.Survivor, c consent, force bool) error {
	ui := newUI(cmd)
	if wantsJSON(cmd) {
		ui = terminal.Discard()
	}
	if err := cmp.Or(show(cmd, s, func(w io.Writer) error { return printSurvivor(w, s) }), s.Check(force)); err != nil {
		return err
	}
	// The answer is the node's id rather than "yes", which is typed out of habit.
	if ui.Printf(""); c.dryRun || !c.yes && !(ui.Interactive() && ui.Confirm(s.NodeID)) {
		ui.Printf("Nothing was changed. To rebuild the cluster from this directory, run: redoubt cluster recover %s --yes", terminal.ShellQuote(s.Dir))
		return nil
	}
	id, err := s.Recover(time.Now())
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	ui.Printf("%s is a cluster of its own now, %s.", s.NodeID, id)
	ui.Printf("Start it as before, then start every other node with --rejoin --join and the client address of %s.", s.NodeID)
	return nil
}

func printSurvivor(w io.Writer, s *recovery.Survivor) error {
	terminal.PrintText(w, "%s in %s, of cluster %s\n\n", s.NodeID, s.Dir, s.ClusterID)
	t := terminal.NewTable(w)
	if s.SnapshotIndex > 0 {
		fmt.Fprintf(t, "snapshot\tentry %d of term %d\n", s.SnapshotIndex, s.SnapshotTerm)
	}
	fmt.Fprintf(t, "last entry\t%d of term %d, %s\n", s.LastIndex, s.LastTerm, time.UnixMilli(s.LastStamp).UTC().Format("2006-01-02 15:04:05Z"))
	fmt.Fprintf(t, "surely committed\tto entry %d\n", s.Committed)
	if open := s.LastIndex - s.Committed; open > 0 {
		fmt.Fprintf(t, "open\t%d later entries, which may or may not have been acknowledged; the new cluster will have them\n", open)
	}
	fmt.Fprintf(t, "lost\tany writes that other nodes acknowledged after entry %d\n\n", s.LastIndex)
	if err := t.Flush(); err != nil {
		return err
	}
	t = terminal.NewTable(w)
	fmt.Fprintln(t, "MEMBER\tVOTER\tRESP\tRAFT\tNOW")
	for _, m := range s.Members {
		terminal.PrintText(t, "%s\t%s\t%s\t%s\t%s\n", m.ID, terminal.YesNo(m.Voter), cmp.Or(m.RespAddr, "?"), m.RaftAddr, m.Now)
	}
	if err := t.Flush(); err != nil || s.Shard == "" {
		return err
	}
	return terminal.PrintText(w, fenceNotice, s.Shard)
}

const fenceNotice = `
This is shard %.8s of a larger cluster, and slots may have moved since its last entry. After a
recovery it is therefore fenced: it serves no keys until every other shard has answered it. It then
owns the slots that no other shard owns. Those that came to it after its last entry will be empty.
"redoubt cluster shards" shows which shards it waits for, and which slots have lost their keys.
`
