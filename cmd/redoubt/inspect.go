package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/inspect"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func inspectCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inspect",
		Short: "Examine the data directory of a stopped node",
		Long: `Examine the data directory of a stopped node. Nothing is changed, and no node can start on the
directory meanwhile.

If a file is damaged, the readable part is printed, followed by the file and offset of the damage. The exit
status is then 1.`,
		Example: `  redoubt inspect stable /var/lib/redoubt
  redoubt inspect log /var/lib/redoubt --from 120000 --limit 50
  redoubt inspect snapshot /var/lib/redoubt --largest 20`,
	}
	outputFlag(cmd)
	return withSubcommands(cmd, inspectLogCommand(), inspectSnapshotCommand(), inspectStableCommand())
}

// withView returns the RunE of a command whose argument is a data directory.
func withView(run func(*cobra.Command, *storage.View) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return storage.WithView(args[0], func(v *storage.View) error { return run(cmd, v) })
	}
}

func inspectLogCommand() *cobra.Command {
	var from, to uint64
	var limit int
	var cut bool
	cmd := &cobra.Command{
		Use:   "log DIR",
		Short: "Print the entries of the log",
		Long: `Print a stopped node's log entries with their index, term, Raft type, time, kind and content. One entry
can hold the writes of many clients; the first ` + strconv.Itoa(inspect.ShownCallsMax) + ` are shown, with shortened
arguments. With --output json each entry is one line and includes its file and offset.

Older entries may have been replaced by a snapshot. The last entries may not be committed: "redoubt inspect
stable" shows the last index known to be.`,
		Example: "  redoubt inspect log /var/lib/redoubt --from 120000 --limit 50",
		Args:    oneArg,
		RunE: withView(func(cmd *cobra.Command, v *storage.View) error {
			out, source := cmd.OutOrStdout(), inspect.Source(v.Log)
			if cut {
				source = v.CutLog
			}
			if wantsJSON(cmd) {
				return inspect.Log(source, from, to, limit, func(e inspect.Entry) error { return json.NewEncoder(out).Encode(e) })
			}
			fmt.Fprintf(out, entryLine, "INDEX", "TERM", "TYPE", "TIME", "KIND", "WHAT")
			return inspect.Log(source, from, to, limit, func(e inspect.Entry) error { return printEntry(out, e) })
		}),
	}
	cmd.Flags().BoolVar(&cut, "cut", false, "print the commands of the last eight cuts instead, by which a leader has replaced the log's end")
	cmd.Flags().Uint64Var(&from, "from", 0, "first `index` to print (default: the log's first)")
	cmd.Flags().Uint64Var(&to, "to", 0, "last `index` to print (default: the log's last)")
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of `entries` to print (default: all)")
	return cmd
}

const entryLine = "%-10v %-6v %-14v %-24v %-8v %s\n"

func printEntry(w io.Writer, e inspect.Entry) error {
	at := "-"
	if e.Time != nil {
		at = e.Time.Format("2006-01-02T15:04:05.000Z")
	}
	what := strings.Join(e.What, "; ")
	if more := e.Calls - len(e.What); more > 0 {
		what += fmt.Sprintf("; and %d more", more)
	}
	return terminal.PrintText(w, entryLine, e.Index, e.Term, e.Type, at, cmp.Or(e.Kind, "-"), what)
}

func inspectSnapshotCommand() *cobra.Command {
	var largest int
	cmd := &cobra.Command{
		Use:   "snapshot DIR",
		Short: "List the snapshots and summarize the newest one's keys",
		Long: `List a stopped node's snapshots, newest first. The newest intact one is loaded into memory to show its
key counts, expiring keys and memory use by database and type, and its largest keys. For a shard it also shows
the slots; the counts then include hidden keys of slots that are arriving or have left.`,
		Example: "  redoubt inspect snapshot /var/lib/redoubt --largest 20",
		Args:    oneArg,
		RunE: withView(func(cmd *cobra.Command, v *storage.View) error {
			all, err := inspect.Snapshots(v, largest)
			return errors.Join(err, show(cmd, all, func(w io.Writer) error { return printSnapshots(w, all) }))
		}),
	}
	cmd.Flags().IntVar(&largest, "largest", 10, "how many of the largest `keys` to list")
	return cmd
}

func printSnapshots(w io.Writer, all []inspect.Snapshot) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(w, "there is no snapshot: all data are in the log")
		return err
	}
	for _, s := range all {
		terminal.PrintText(w, "snapshot %s\n  entry %d of term %d, %d bytes, members: %s\n", s.ID, s.Index, s.Term, s.Bytes, strings.Join(s.Members, ", "))
		if s.Damage != "" {
			fmt.Fprintln(w, "  DAMAGED, see below")
		}
		if s.State == nil {
			continue
		}
		terminal.PrintText(w, "  cluster %s, log time %s\n\n", s.State.ClusterID, s.State.LogTime.Format("2006-01-02 15:04:05Z"))
		printSlots(w, s.State.Slots)
		t := terminal.NewTable(w)
		fmt.Fprintln(t, "  DB\tTYPE\tKEYS\tEXPIRING\tBYTES")
		for _, c := range s.State.Keys {
			fmt.Fprintf(t, "  %d\t%s\t%d\t%d\t%d\n", c.DB, c.Type, c.Keys, c.Expiring, c.Bytes)
		}
		if len(s.State.Largest) > 0 {
			fmt.Fprintln(t, "\t\t\t\t\n  DB\tTYPE\tBYTES\tLARGEST KEYS\t")
		}
		for _, l := range s.State.Largest {
			fmt.Fprintf(t, "  %d\t%s\t%d\t%s\t\n", l.DB, l.Type, l.Bytes, inspect.ShortText(l.Key))
		}
		if err := cmp.Or(t.Flush(), printFeeds(w, s.State.Feeds)); err != nil {
			return err
		}
		fmt.Fprintln(w)
	}
	return nil
}

// printSlots prints the slot state of a snapshot, if it has one.
func printSlots(w io.Writer, s *slots.State) {
	if s == nil {
		return
	}
	line := func(label, text string) {
		if text != "" {
			terminal.PrintText(w, "    %s: %s\n", label, text)
		}
	}
	terminal.PrintText(w, "  %s\n", inspect.DescribeReport(&s.Report))
	line("other shards", strings.Join(s.Others(), ", "))
	line("waiting for", strings.Join(s.WaitingFor(), ", "))
	line("slots hidden by the fence", s.Copied().String())
	line("slots to delete", s.Garbage.String())
	line("slots whose keys were lost", s.Lost.String())
	if s.Import != nil {
		line("importing", inspect.DescribeMove(&s.Import.Move))
	}
	for _, r := range s.Releases {
		line("released", inspect.DescribeMove(&r.Move))
	}
	for _, m := range s.Migrations {
		if !m.Phase.Ended() {
			line("migration", fmt.Sprintf("%.8s of slots %s from %.8s, %s", m.ID, m.Slots, m.Source, m.Phase))
		}
	}
	fmt.Fprintln(w)
}

func inspectStableCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "stable DIR",
		Short: "Print the identity, term, vote, indexes and address book",
		Long: `Print the directory's identity, term and vote, the last log indexes known to be durable and committed,
and the last known addresses of the other nodes.`,
		Example: "  redoubt inspect stable /var/lib/redoubt --output json",
		Args:    oneArg,
		RunE: withView(func(cmd *cobra.Command, v *storage.View) error {
			s, err := inspect.Stable(v)
			return errors.Join(show(cmd, s, func(w io.Writer) error { return printStable(w, s) }), err)
		}),
	}
}

func printStable(w io.Writer, s inspect.StableState) error {
	t := terminal.NewTable(w)
	id := s.Identity
	terminal.PrintText(t, "node\t%s\n", cmp.Or(id.NodeID, "?"))
	terminal.PrintText(t, "instance\t%s, created %s\n", cmp.Or(id.Instance, "?"), id.Created.Format("2006-01-02 15:04:05Z"))
	terminal.PrintText(t, "cluster\t%s\n", cmp.Or(id.ClusterID, "none yet"))
	terminal.PrintText(t, "log store\t%s\n", cmp.Or(id.LogStore, "?"))
	fmt.Fprintf(t, "term\t%d\n", s.Vote.Term)
	terminal.PrintText(t, "voted for\t%s in term %d\n", cmp.Or(s.Vote.VotedFor, "nobody"), s.Vote.VotedTerm)
	weak := ""
	if s.Weak {
		weak = " (lose-acknowledged-writes: later entries were not synced one by one)"
	}
	terminal.PrintText(t, "log durable to\t%d%s\n", s.Durable, weak)
	if s.Committed == 0 {
		fmt.Fprintln(t, "committed to\tnot known")
	} else {
		fmt.Fprintf(t, "committed to\t%d at least\n", s.Committed)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Book.Nodes)) {
		e := s.Book.Nodes[name]
		terminal.PrintText(t, "address of %s\t%s, clients %s\n", name, e.Addr, cmp.Or(e.Resp, "?"))
	}
	return t.Flush()
}
