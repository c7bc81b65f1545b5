package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

func archiveHistoryCommand(l *pitr.Location) *cobra.Command {
	var q pitr.Query
	cmd := &cobra.Command{
		Use:   "history KEY [URL]",
		Short: "Show each change of a key, with the value after it",
		Long: `List when a key changed, by which command, and what it held afterwards, oldest first. KEY is a name, not a
pattern. The commands of a script or transaction share a position, and the value follows the last of them.

Long values are shortened; "redoubt archive serve" has them whole. The command replays the log as "search" does,
so --since makes it faster.`,
		Example: `  redoubt archive history user:42 --since "2h ago"`,
	}
	f := cmd.Flags()
	db := f.Uint16("db", 0, "the `number` of the key's database")
	f.StringVar(&q.Since, "since", "", "begin at this `time`, such as \"2026-12-17 21:01\" or \"10m ago\"")
	f.StringVar(&q.Until, "until", "", "end at this `time`")
	f.IntVar(&q.Limit, "limit", 100, "list only this many of the newest changes; 0 for all")
	checkGaps, a := gapsFlag(cmd), new(clusterclient.Admin)
	runWithURL := withSource(cmd, l, a, func(ctx context.Context, s *pitr.Source) error {
		if err := s.AwaitWrites(ctx, a, q.Until); err != nil {
			return err
		}
		h, err := s.History(ctx, int(*db), f.Arg(0), q)
		if err != nil {
			return err
		}
		printHistoryRemarks(terminal.New(nil, cmd.ErrOrStderr(), cmd.ErrOrStderr()), h, int(*db))
		err = show(cmd, h, func(w io.Writer) error { return printChanges(w, h.Changes) })
		return errors.Join(err, checkGaps(h.Incomplete))
	}).RunE
	cmd.Args = cobra.MatchAll(someArgs, func(cmd *cobra.Command, args []string) error { return optionalArg(cmd, args[1:]) })
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return runWithURL(cmd, args[1:]) }
	return cmd
}

func printHistoryRemarks(ui *terminal.UI, h *pitr.History, db int) {
	for _, text := range h.Warnings {
		ui.Warnf("%s", text)
	}
	if h.Searched.To.Index != 0 {
		ui.Printf("%s in database %d from %s to %s", terminal.Count(len(h.Changes), "change"), db,
			archive.FormatTime(h.Searched.From.Time), archive.FormatTime(h.Searched.To.Time))
	}
	if h.ReachesEnd && h.Searched.To.Index != 0 {
		ui.Printf("the source ends there, and lacks any later change")
	}
	if h.Earlier > 0 {
		ui.Printf("earlier changes are not listed, %d at most; see --limit and --until", h.Earlier)
	}
}

func printChanges(w io.Writer, changes []pitr.Change) error {
	if len(changes) == 0 {
		return nil
	}
	table := terminal.NewTable(w)
	fmt.Fprintln(table, "TIME\tPOSITION\tCOMMAND\tVALUE AFTER IT")
	for i := range changes {
		c := &changes[i]
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", c.Time, c.Position, matchText(&c.Match), cmp.Or(c.Value, "-"))
	}
	return table.Flush()
}
