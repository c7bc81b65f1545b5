package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/recovery"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func recoverCommand(a *clusterclient.Admin) *cobra.Command {
	var c consent
	var o recovery.Options
	cmd := &cobra.Command{
		Use:   "recover [DIR | --zone ZONE]",
		Short: "Rebuild the cluster from the nodes that are left after losing a majority",
		Long: `Rebuild the cluster after a majority of the voters is permanently lost. If a majority can still be started,
start it instead: that loses nothing. A member behind a network partition looks lost, so make sure that lost
nodes are switched off.

The command shows what the survivors hold, and explains what may be lost. It changes nothing unless you confirm
in a terminal or pass --yes. Writes that the survivor lacks are lost, even if they were acknowledged. All its
entries are kept, including any that were never acknowledged. Of several recoveries at once, one wins and the
others change nothing.

Without DIR the cluster is rebuilt from the nodes that run; --addr names one of them. The node that has the
most takes over, with the newer writes that the archive has. The nodes restart by themselves and keep their
data. Members that do not answer are removed. The same happens if a node runs on DIR. If the archive has writes
behind a gap, which only a restore can reach, the recovery needs --lose-writes-behind-gap.

With --zone the running nodes of that zone become the voters, after the site that had them is lost, and all
other members become standbys. This is done for every shard that has a node there. The plan names the slots
that lose more than their latest writes, and is then refused without --lose-slots.

If the node of DIR is stopped, it becomes a single-node cluster, which the others join with "redoubt server
--rejoin". That is refused if the cluster still has a majority, a reachable member has more data, or the
cluster was already recovered elsewhere. --risk-two-clusters overrides this. If two clusters then take writes,
one of them must be discarded. With running nodes, that flag overrides only two refusals. One is that an
interrupted recovery has chosen a node that no longer answers. The other is that a server at a lost member's
address refuses the secret, password or certificate, and so might be that member.

The recovery of a stopped node does not use the archive, so it needs --no-archive if the cluster has one. To
keep the archive's newer writes, start the node first, and recover it while it runs.

A recovered shard is fenced: it serves no keys until all other shards have told it which slots they own. Run
this command also on a shard whose directories were put back from a copy, before any of its nodes starts.`,
		Example: `  redoubt cluster recover --addr 10.0.0.1
  redoubt cluster recover /var/lib/redoubt --yes
  redoubt cluster recover --zone b --addr 10.1.0.1 --dry-run`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("zone") && o.Zone == "" && len(args) == 0 {
				return errors.New("the name of the zone is empty")
			}
			if o.Zone != "" {
				return noArgs(cmd, args)
			}
			return optionalArg(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			switch {
			case o.Zone != "":
				err = recoverZone(cmd, a, o, c)
			case len(args) == 0:
				err = recoverRunning(cmd, a, o, c)
			default:
				err = recoverDir(cmd, a, args[0], o, c)
			}
			if err != nil {
				return fmt.Errorf("recover: %w", err)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.BoolVar(&c.yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&c.dryRun, "dry-run", false, "show the plan and change nothing")
	f.BoolVar(&o.Force, "risk-two-clusters", false, "override the safety checks, although two clusters may then take writes")
	f.StringVar(&o.Zone, "zone", "", "recover from the running nodes of this `zone`")
	f.StringVar(&o.Archive, "archive", "", "`URL` of the archive (default: the nodes' archive-url)")
	f.StringArrayVar(&o.Identities, "identity", nil, "`file` with the private key of an encrypted archive; repeatable")
	f.BoolVar(&o.NoArchive, "no-archive", false, "do without the writes that only the archive has")
	f.BoolVar(&o.LoseWritesBehindGap, "lose-writes-behind-gap", false, "do without the writes that the archive has behind a gap")
	f.BoolVar(&o.LoseSlots, "lose-slots", false, "go on although slots lose all their keys, or all writes since they moved")
	f.DurationVar(&o.Patience, "patience", zonePatienceDefault, "how long the nodes may take to restart and catch up")
	cmd.MarkFlagsMutuallyExclusive("archive", "no-archive")
	return cmd
}

func recoverDir(cmd *cobra.Command, a *clusterclient.Admin, dir string, o recovery.Options, c consent) error {
	var s *recovery.Survivor
	err := storage.CheckStopped(dir)
	if err == nil {
		s, err = recovery.Examine(cmd.Context(), a, dir)
	}
	if errors.Is(err, storage.ErrLocked) {
		if err = recovery.FindRunning(cmd.Context(), a, dir, !cmd.Flags().Changed("addr")); err == nil {
			err = recoverRunning(cmd, a, o, c)
		}
		if err != nil {
			return fmt.Errorf("%s is in use by another process, so its running node was asked: %w", dir, err)
		}
		return nil
	}
	if err != nil {
		return err
	}
	defer s.Close()
	if o.Archive != "" || len(o.Identities) > 0 {
		return errors.New("--archive and --identity need a node that runs")
	}
	return confirmAndRecover(cmd, s, c, o)
}

func recoverRunning(cmd *cobra.Command, a *clusterclient.Admin, o recovery.Options, c consent) error {
	p, err := recovery.PlanMajority(cmd.Context(), a, o)
	if err != nil {
		return err
	}
	ui := newUI(cmd)
	if err := printRecoveryPlan(ui.Out, p); err != nil {
		return err
	}
	ui.Printf(membersOffNotice)
	if p.Shard != "" {
		_ = terminal.PrintText(ui.Out, fenceNotice, p.Shard)
	}
	result := zoneResult[*recovery.Plan]{Operation: "recover", Shards: []*recovery.Plan{p}}
	if err := o.CheckLosses(p); err != nil && !c.dryRun {
		return err
	}
	if result.Done, err = c.given(ui, p.Survivor); err != nil {
		return err
	}
	if result.Done {
		if err := runRecovery(cmd.Context(), p, o, ui); err != nil {
			return err
		}
		ui.Printf("Start each node that was off with --rejoin --join and the client address of %s.", p.Leader)
	}
	return show(cmd, result, func(io.Writer) error { return nil })
}

const membersOffNotice = `The members that do not answer are removed. If they are only cut off, they go on taking writes. Go on only if
you know that they are switched off, or have lost their data.`

func runRecovery(ctx context.Context, p *recovery.Plan, o recovery.Options, ui *terminal.UI) error {
	if err := p.Run(ctx, o, ui); err != nil || p.Intact {
		return err
	}
	if p.Overtaken {
		ui.Printf("Nothing was changed by this command: the cluster has got a leader in the meantime.")
	}
	ui.Printf("%s leads the cluster %s", clusteradmin.NodeName(p.Shard, terminal.Sanitize(p.Leader)), p.ClusterID)
	if p.AwaitsServer {
		ui.Printf("It is a witness, so clients are served once another node has joined it.")
	}
	return nil
}

func confirmAndRecover(cmd *cobra.Command, s *recovery.Survivor, c consent, o recovery.Options) error {
	ui := newUI(cmd)
	if wantsJSON(cmd) {
		ui = terminal.Discard()
	}
	if err := cmp.Or(show(cmd, s, func(w io.Writer) error { return printSurvivor(w, s) }), s.Check(o.Force)); err != nil {
		return err
	}
	if err := s.CheckArchive(o); err != nil && !c.dryRun {
		return err
	}
	// The answer is the node's id rather than "yes", which is typed out of habit.
	if given, err := c.given(ui, s.NodeID); !given {
		advice := "To rebuild the cluster from this directory, run: redoubt cluster recover %s --yes"
		if s.Archive != "" {
			advice = "To rebuild the cluster without the archive's newer writes, run: redoubt cluster recover %s --no-archive --yes"
		}
		ui.Printf(advice, terminal.ShellQuote(s.Dir))
		return err
	}
	id, err := s.Recover(cmd.Context(), o.Force)
	if err != nil {
		return err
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
	used := "none is used"
	if s.Archive != "" {
		used = s.Archive + " is not used"
	}
	terminal.PrintText(t, "archive\t%s; to add an archive's newer writes, start this node and recover it while it runs\n", used)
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
