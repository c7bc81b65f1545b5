package main

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/recovery"
)

func recoverCommand(a *clusterclient.Admin) *cobra.Command {
	var yes, force bool
	cmd := &cobra.Command{
		Use:   "recover DIR",
		Short: "Rebuild the cluster from one node after losing a majority",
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
this command also on a shard whose directories were put back from a copy, before any of its nodes starts.`,
		Example: `  redoubt cluster recover /var/lib/redoubt
  redoubt cluster recover /var/lib/redoubt --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := recovery.Examine(cmd.Context(), a, args[0])
			if err != nil {
				return fmt.Errorf("recover: %w", err)
			}
			return confirmAndRecover(cmd, s, yes, force)
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&force, "force", false, "override the safety checks, at the risk of creating two clusters")
	return cmd
}

func confirmAndRecover(cmd *cobra.Command, s *recovery.Survivor, yes, force bool) error {
	ui := newUI(cmd)
	if wantsJSON(cmd) {
		ui = terminal.Discard()
	}
	if err := cmp.Or(show(cmd, s, func(w io.Writer) error { return printSurvivor(w, s) }), s.Check(force)); err != nil {
		return err
	}
	// The answer is the node's id rather than "yes", which is typed out of habit.
	if ui.Printf(""); !yes && !(ui.Interactive() && ui.Confirm(s.NodeID)) {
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
