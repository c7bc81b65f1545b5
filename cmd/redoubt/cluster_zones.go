package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/recovery"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

const zonePatienceDefault = 10 * time.Minute

// zoneResult is the JSON output of the commands that move a cluster to a zone.
type zoneResult[Plan any] struct {
	Operation string `json:"operation"`
	Zone      string `json:"zone"`
	Shards    []Plan `json:"shards"`
	Done      bool   `json:"done"`
}

// consent decides whether a plan that has been shown is carried out.
type consent struct{ yes, dryRun bool }

// given returns an error if the operator declines, or cannot be asked. The answer is the zone's name rather than "yes",
// which is typed out of habit.
func (c consent) given(ui *terminal.UI, zone string) (bool, error) {
	ui.Printf("")
	switch {
	case c.dryRun:
		ui.Printf("Nothing was changed.")
		return false, nil
	case c.yes || ui.Interactive() && ui.Confirm(zone):
		return true, nil
	}
	return false, errors.New("nothing was changed; confirm in a terminal, or pass --yes")
}

func switchZoneCommand(a *clusterclient.Admin) *cobra.Command {
	var c consent
	var patience time.Duration
	cmd := &cobra.Command{
		Use:   "switch-zone ZONE",
		Short: "Move the voters and the leader to another zone",
		Long: `Make the nodes of a zone the voters, give one of them the leadership, and make all other nodes standbys.
Only a zone that has nothing but witnesses keeps its votes. No write is lost. Writes are slower while both
sites vote, and wait once, during the transfer. Several shards are switched one after another.

The command shows its steps, and changes nothing unless you confirm in a terminal or pass --yes. If it is
interrupted, the cluster keeps working: run it again to go on, or with the old zone to go back.`,
		Example: "  redoubt cluster switch-zone b --dry-run\n  redoubt cluster switch-zone b --yes",
		Args:    oneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := switchZone(cmd, a, args[0], c, patience); err != nil {
				return fmt.Errorf("switch-zone: %w", err)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.BoolVar(&c.yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&c.dryRun, "dry-run", false, "show the plan and change nothing")
	f.DurationVar(&patience, "patience", zonePatienceDefault, "how long a node may take to catch up")
	return cmd
}

func switchZone(cmd *cobra.Command, a *clusterclient.Admin, zone string, c consent, patience time.Duration) error {
	if zone == "" {
		return errors.New("the name of the zone is empty")
	}
	plan, err := clusteradmin.PlanSwitch(cmd.Context(), a, zone)
	if err != nil {
		return err
	}
	ui, name := newUI(cmd), terminal.Sanitize(zone)
	result := zoneResult[*clusteradmin.ShardSwitch]{Operation: "switch-zone", Zone: zone, Shards: plan, Done: true}
	if slices.ContainsFunc(plan, func(p *clusteradmin.ShardSwitch) bool { return len(p.Steps) > 0 }) {
		printSwitch(ui, plan, zone)
		if result.Done, err = c.given(ui, zone); err != nil {
			return err
		}
	}
	for _, p := range plan {
		if !result.Done {
			break
		}
		if err := p.Run(cmd.Context(), zone, patience, ui); err != nil {
			return fmt.Errorf("%w; run the command again to go on", err)
		}
		ui.Printf("%s leads, and zone %s has the voters", clusteradmin.NodeName(p.Shard, terminal.Sanitize(p.Leader)), name)
	}
	return show(cmd, result, func(io.Writer) error { return nil })
}

func printSwitch(ui *terminal.UI, plan []*clusteradmin.ShardSwitch, zone string) {
	ui.Printf("To move the cluster to zone %s:", terminal.Sanitize(zone))
	for _, p := range plan {
		for _, s := range p.Steps {
			ui.Printf("  %s", s.Text(p.Shard, zone))
		}
		if p.Voters < 3 {
			ui.Warnf("%s will be left, so writes will stop if one node fails", terminal.Count(p.Voters, "voter"))
		}
	}
}

func recoverZone(cmd *cobra.Command, a *clusterclient.Admin, o recovery.Options, c consent) error {
	plan, err := recovery.PlanZone(cmd.Context(), a, o)
	if err != nil {
		return err
	}
	ui := newUI(cmd)
	result := struct {
		zoneResult[*recovery.Plan]
		recovery.SlotLoss
	}{zoneResult[*recovery.Plan]{Operation: "recover", Zone: o.Zone, Shards: plan, Done: !c.dryRun}, recovery.LostSlots(plan)}
	for _, p := range plan {
		if err := printRecoveryPlan(ui.Out, p); err != nil {
			return err
		}
	}
	printSlotLoss(ui, result.SlotLoss)
	if slices.ContainsFunc(plan, (*recovery.Plan).TakesOver) {
		ui.Printf(siteOffNotice)
		if err := o.CheckLosses(plan...); err != nil && !c.dryRun {
			return err
		}
		if result.Done, err = c.given(ui, o.Zone); err != nil {
			return err
		}
	}
	if result.Done {
		err = recoverShards(cmd.Context(), plan, o, ui)
		result.Done = err == nil
	}
	return errors.Join(err, show(cmd, result, func(io.Writer) error { return nil }))
}

// recoverShards goes on after a shard has failed, because every one that is missing keeps the others fenced.
func recoverShards(ctx context.Context, plan []*recovery.Plan, o recovery.Options, ui *terminal.UI) error {
	var errs []error
	var since int64 // the earliest of the shards' last writes
	for _, p := range plan {
		if p.Unrecoverable != "" {
			errs = append(errs, fmt.Errorf(unrecoverableError, shardadmin.Name(p.Shard), p.Unrecoverable))
		} else if err := runRecovery(ctx, p, o, ui); err != nil {
			errs = append(errs, err)
		} else if p.TakesOver() {
			since = min(cmp.Or(since, p.LastMillis), p.LastMillis)
		}
	}
	if since != 0 {
		ui.Printf(comebackNotice, archive.FormatTime(since))
	}
	return errors.Join(errs...)
}

const unrecoverableError = `shard %s is not recovered (%s), and the recovered shards serve no keys until they hear from it: ` +
	`start one of its nodes and run this command again, or give it up with "redoubt cluster remove-shard %[1]s --lose-its-data"`

func printSlotLoss(ui *terminal.UI, loss recovery.SlotLoss) {
	if !loss.Empty.Empty() {
		ui.Printf("THESE SLOTS LOSE ALL THEIR KEYS, because no node that answers has them. Only a backup or an archive\n"+
			"can bring them back: %s\n", loss.Empty)
	}
	if !loss.MovedBack.Empty() {
		ui.Printf("These slots have moved to a shard that is left without them. They return as they were at that move,\n"+
			"and lose all writes since: %s\n", loss.MovedBack)
	}
}

const siteOffNotice = `A site that is only cut off looks the same, and goes on taking writes. Go on only if you know that the nodes
that do not answer are switched off, and will not start by themselves.`

const comebackNotice = `
Start each node that was off with --rejoin --join and the client address of a running one. It comes back as a
standby. If it has writes that were lost, it keeps them in a folder of its data directory, and this lists them:
  redoubt archive search DIR/lost-writes-* --since %s`

func printRecoveryPlan(w io.Writer, p *recovery.Plan) error {
	if p.Shard != "" {
		terminal.PrintText(w, "shard %s, ", shardadmin.Name(p.Shard))
	}
	switch {
	case p.Led:
		return terminal.PrintText(w, "cluster %s has its leader in that zone, and needs no recovery\n\n", p.ClusterID)
	case p.Intact:
		return terminal.PrintText(w, "cluster %s has a leader outside the lost site, and needs no recovery\n\n", p.ClusterID)
	case p.Unrecoverable != "":
		return terminal.PrintText(w, "CANNOT BE RECOVERED: %s\n\n", p.Unrecoverable)
	}
	terminal.PrintText(w, "cluster %s\n\n", p.ClusterID)
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "MEMBER\tZONE\tVOTER\tRESP\tNOW")
	for _, m := range p.Members {
		now := "does not answer"
		if m.Log != nil {
			now = fmt.Sprintf("running, last entry %d of term %d", m.Log.Index, m.Log.Term)
		}
		terminal.PrintText(t, "%s\t%s\t%s\t%s\t%s\n", m.ID, cmp.Or(m.Zone, "?"), terminal.YesNo(m.Voter),
			cmp.Or(m.RespAddr, "?"), now)
	}
	terminal.PrintText(t, "\nsurvivor\t%s, which has the most\n", p.Survivor)
	if a := p.Archive; a == nil {
		fmt.Fprintln(t, "archive\tnone is used")
	} else {
		terminal.PrintText(t, "archive\t%s adds %d entries\n", a.URL, a.Added)
		if a.Replaces {
			fmt.Fprintln(t, "\tand replaces the end of the survivor's log, which was never acknowledged")
		}
		if a.Beyond != nil {
			fmt.Fprintf(t, "\tit also has %s, behind a gap: redoubt restore --archive PATH can bring that back\n", a.Beyond)
		}
	}
	fmt.Fprintf(t, "lost\tany writes that were acknowledged after %s\n\n",
		archive.Point{Index: p.LastIndex, Time: p.LastMillis})
	return t.Flush()
}
