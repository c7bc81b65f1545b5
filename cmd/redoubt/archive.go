package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

func archiveCommand() *cobra.Command {
	l := new(pitr.Location)
	cmd := &cobra.Command{
		Use:   "archive",
		Short: "Find and look at earlier moments of a cluster",
		Long: `Read the archive that a cluster keeps with the setting archive-url. No cluster is needed, except for
"base", and no moment is changed. "redoubt restore --archive" goes back to a moment, and "redoubt export --archive" writes one to a file.

URL is that of the setting, or the path of its folder. Without an archive it may be the data directory of a
node, also of a running one, whose log reaches back a while. With shards, name one directory of each,
separated by commas. Without a URL, the cluster at --addr is asked for that of its archive.`,
		Example: `  redoubt archive status s3://my-bucket/redoubt
  redoubt archive search /var/lib/redoubt --command FLUSHALL
  redoubt archive serve data/archive --to-time "10m ago" --port 6400`,
	}
	locationFlags(l, cmd.PersistentFlags())
	outputFlag(cmd)
	return withSubcommands(cmd, archiveStatusCommand(l), archiveSearchCommand(l), archiveHistoryCommand(l), archiveServeCommand(l),
		archiveVerifyCommand(l), archiveDrillCommand(l), archiveBaseCommand())
}

// locateArchive takes the archive that the argument names, or else that of the cluster.
func locateArchive(cmd *cobra.Command, args []string, l *pitr.Location, a *clusterclient.Admin) error {
	if len(args) > 0 {
		l.URL = args[0]
		return checkKeyFlag(&a.Options) // To ignore a --key that was meant as --keys would search all keys.
	}
	if err := checkConnection(a); err != nil {
		return err
	}
	return l.AskCluster(cmd.Context(), a, newUI(cmd))
}

// withSource makes a command run with the source that locateArchive finds. Its connection flags go to a.
func withSource(
	cmd *cobra.Command, l *pitr.Location, a *clusterclient.Admin, run func(context.Context, *pitr.Source) error,
) *cobra.Command {
	connectionFlags(a, cmd.Flags())
	cmd.Args = optionalArg
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := locateArchive(cmd, args, l, a); err != nil {
			return err
		}
		return pitr.With(cmd.Context(), newUI(cmd), *l, run)
	}
	return cmd
}

// withOwnSource is withSource for a command that has no other use for the cluster.
func withOwnSource(cmd *cobra.Command, l *pitr.Location, run func(context.Context, *pitr.Source) error) *cobra.Command {
	return withSource(cmd, l, new(clusterclient.Admin), run)
}

func archiveStatusCommand(l *pitr.Location) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status [URL]",
		Short: "Show how far back one can go",
		Long: `Show the moments that can be restored, with gaps, timelines and size, for each cluster and shard. This
reads only the names of objects, so it needs no private key, and shows only the damage that nodes have found.`,
		Example: `  redoubt archive status "s3://my-bucket/redoubt?region=eu-central-1"`,
	}
	return withOwnSource(cmd, l, func(_ context.Context, s *pitr.Source) error {
		st, err := s.Status()
		if err != nil {
			return err
		}
		return show(cmd, st, func(w io.Writer) error {
			for i := range st.Shards {
				printShardHistory(terminal.New(nil, w, w), &st.Shards[i])
			}
			return nil
		})
	})
}

func shardTitle(cluster, shard string) string {
	if cluster == shard {
		return "cluster " + cluster
	}
	return fmt.Sprintf("cluster %s, shard %s", cluster, shard)
}

func printShardHistory(ui *terminal.UI, s *pitr.ShardStatus) {
	size := terminal.FormatBytes(s.Bytes) + " in " + terminal.Count(s.Objects, "object")
	if s.Encrypted && s.Clear {
		size += ", some of them encrypted and some NOT"
	} else if s.Encrypted {
		size += ", encrypted"
	}
	ui.Printf("%s: %s", shardTitle(s.Cluster, s.ID), size)
	for i, t := range s.Timelines {
		title := []string{"current", "replaced"}[min(i, 1)] + ", " + terminal.Count(t.Bases, "base")
		if t.Parent != "" {
			title += fmt.Sprintf(", %s: it leaves %s after %s", t.Reason, t.Parent, t.Left)
		}
		ui.Printf("  timeline %s (%s)", t.ID, title)
		for i, r := range t.Ranges {
			if i > 0 {
				gap := time.Duration(r.From.Time-t.Ranges[i-1].To.Time) * time.Millisecond
				ui.Printf("    a gap of %s", gap.String())
			}
			ui.Printf("    from %s to %s", r.From.String(), r.To.String())
		}
		if !t.Whole {
			ui.Printf("    a gap up to %s, which no base follows yet", t.End.String())
		}
	}
	if len(s.Timelines) == 0 {
		ui.Printf("  no base is complete yet, so no moment can be restored")
		return
	}
	ui.Printf("  the newest entry is of %s", pitr.DescribeTime(s.Timelines[0].End.Time, time.Now()))
	printSigns(ui, s)
	if s.Rival != "" {
		ui.Warnf("%s; choose between %s and %s with --timeline", archive.ErrRivals.Error(), s.Timelines[0].ID, s.Rival)
	}
}

// printSigns prints what the notes in the archive say of the current timeline.
func printSigns(ui *terminal.UI, s *pitr.ShardStatus) {
	t := s.Timelines[0]
	if t.Alive != 0 {
		ui.Printf("  the last sign of life is of %s", pitr.DescribeTime(t.Alive, time.Now()))
	}
	if t.Whole && t.Through > t.End.Time {
		ui.Printf("  nothing was written from the newest entry up to %s", archive.FormatTime(t.Through))
	}
	if s.Drill.Passed {
		ui.Printf("  the last drill has passed, at %s", archive.FormatTime(s.Drill.At))
	} else if s.Drill.At != 0 {
		ui.Warnf("the last drill has failed, at %s", archive.FormatTime(s.Drill.At))
	}
	if t.Lost.Index != 0 {
		ui.Warnf("it had reached %s, so its newest objects are missing", t.Lost.String())
	}
	for _, text := range s.Damaged {
		ui.Warnf("%s", text)
	}
}

func archiveSearchCommand(l *pitr.Location) *cobra.Command {
	var q pitr.Query
	cmd := &cobra.Command{
		Use:   "search [URL]",
		Short: "Find out what changed a key, or when a command ran",
		Long: `List writes with their time and position, oldest first. "redoubt restore --before POSITION" goes back to
just before one. The commands that scripts ran count too, and have the position of their script.

--keys lists what really changed a matching key, including its expiry or eviction. It also lists what may have
changed any key, such as FLUSHALL. Commands that failed are left out. Values are shown, passwords are not.

The search replays the log, so it needs memory for one shard's data, and --since makes it faster. Without
--until it first waits two seconds, so that the writes which were just made can reach the archive.`,
		Example: `  redoubt archive search --command FLUSHALL,FLUSHDB
  redoubt archive search s3://my-bucket/redoubt --keys 'user:42*' --since "2h ago"`,
	}
	f := cmd.Flags()
	f.StringSliceVar(&q.Commands, "command", nil,
		"only commands with one of these `names`, such as DEL or \"FUNCTION FLUSH\"")
	f.StringArrayVar(&q.Keys, "keys", nil, "only what changed a key that matches this `pattern`, as in KEYS; repeatable")
	f.IntSliceVar(&q.Databases, "db", nil, "only these databases, given by `number`")
	f.StringVar(&q.Since, "since", "", "begin at this `time`, such as \"2026-12-17 21:01\" or \"10m ago\"")
	f.StringVar(&q.Until, "until", "", "end at this `time`")
	f.IntVar(&q.Limit, "limit", 100, "list only this many of the newest matches; 0 for all")
	checkGaps, a := gapsFlag(cmd), new(clusterclient.Admin)
	return withSource(cmd, l, a, func(ctx context.Context, s *pitr.Source) error {
		if err := s.AwaitWrites(ctx, a, q.Until); err != nil {
			return err
		}
		found, err := s.Search(ctx, q)
		if err != nil {
			return err
		}
		ui := terminal.New(nil, cmd.ErrOrStderr(), cmd.ErrOrStderr())
		for _, text := range found.Warnings {
			ui.Warnf("%s", text)
		}
		err = show(cmd, found, func(w io.Writer) error {
			err := printMatches(w, ui, found)
			if end := found.Searched.To; found.ReachesEnd && end.Index != 0 {
				ui.Printf("the newest write that was searched is of %s; the source lacks any later one",
					archive.FormatTime(end.Time))
			}
			return err
		})
		return errors.Join(err, checkGaps(found.Incomplete))
	})
}

// printMatches prints the table to w, and remarks to ui, so that scripts can read the one without the other.
func printMatches(w io.Writer, ui *terminal.UI, found *pitr.Found) error {
	if len(found.Matches) == 0 {
		if all := found.Searched; all.To.Index != 0 {
			ui.Printf("nothing matches from %s to %s",
				archive.FormatTime(all.From.Time), archive.FormatTime(all.To.Time))
		}
		return nil
	}
	if earlier := found.Total - len(found.Matches); earlier > 0 {
		ui.Printf("%d earlier matches are not listed; see --limit and --until", earlier)
	}
	table := terminal.NewTable(w)
	fmt.Fprintln(table, "TIME\tPOSITION\tDB\tCOMMAND")
	for i := range found.Matches {
		m := &found.Matches[i]
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\n", m.Time, m.Position, m.DB, matchText(m))
	}
	return table.Flush()
}

// shownWordsMax limits the words of a command, and its keys, in a table.
const shownWordsMax = 8

func shortWords(words []pitr.Word, all int) string {
	var shown []string
	for _, word := range words[:min(len(words), shownWordsMax)] {
		shown = append(shown, word.String())
	}
	if all > len(shown) {
		shown = append(shown, "("+strconv.Itoa(all-len(shown))+" more)")
	}
	return strings.Join(shown, " ")
}

func matchText(m *pitr.Match) string {
	if m.Cause != "" {
		return strings.TrimSpace("(" + m.Cause + ") " + shortWords(m.Keys, len(m.Keys)))
	}
	var notes []string
	shown := m.Command[:min(len(m.Command), shownWordsMax)]
	isShown := func(key pitr.Word) bool { return slices.Contains(shown, key) }
	if len(m.Keys) > 0 && !slices.ContainsFunc(m.Keys, isShown) {
		notes = append(notes, "changed "+shortWords(m.Keys, len(m.Keys)))
	}
	if len(m.Script) > 0 {
		notes = append(notes, "by "+shortWords(m.Script, 0))
	}
	if m.Txn {
		notes = append(notes, "in MULTI")
	}
	if m.User != "" {
		notes = append(notes, "user "+terminal.Sanitize(m.User))
	}
	if m.Timeline != "" {
		notes = append(notes, "needs --timeline "+terminal.Sanitize(m.Timeline))
	}
	if len(notes) == 0 {
		return shortWords(m.Command, m.Words)
	}
	return shortWords(m.Command, m.Words) + "  # " + strings.Join(notes, "; ")
}

func archiveServeCommand(l *pitr.Location) *cobra.Command {
	var r pitr.Request
	var at pitr.Listen
	a := new(clusterclient.Admin)
	cmd := &cobra.Command{
		Use:   "serve [URL]",
		Short: "Serve an earlier moment, read-only",
		Long: `Run a read-only server with the data of a moment, to look at them before a restore. Its clock is stopped
at that moment, so no key expires. It has the keys of all shards, and needs memory for them.

The cluster's users do not apply. The server takes its password as other commands do. Without a URL it is the
password with which the cluster is asked. If you give none, the server makes one up and prints it. Only the moments
of a cluster that had no password are served without one, and then only to clients on this machine.`,
		Example: `  redoubt archive serve data/archive --before 1234.2 --port 6400
  redis-cli -p 6400 GET greeting`,
		Args: optionalArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			if at.Port <= 0 {
				return errors.New("--port must be positive")
			}
			if err := locateArchive(cmd, args, l, a); err != nil {
				return err
			}
			if len(args) == 0 || cmd.Flags().Changed("password") { // Otherwise it is of a cluster that was not asked.
				at.Password = a.Options.Password
			}
			var err error
			if at.Password, err = findPassword(at.Password); err != nil {
				return err
			}
			r.Location = *l
			ready := func(p *pitr.Plan) error { return showResult(cmd, p, nil) }
			return pitr.Serve(cmd.Context(), newUI(cmd), r, at, ready)
		},
	}
	selectionFlags(&r.Selection, cmd.Flags())
	lossFlags(cmd, &r.Accepted, safeguard.RecentWrites, safeguard.Exactness)
	connectionFlags(a, cmd.Flags())
	cmd.Flag("password").Usage = "the password that clients must give" + passwordDefault
	cmd.Flags().IntVar(&at.Port, "port", 6400, "client port")
	cmd.Flags().StringVar(&at.Bind, "bind", "127.0.0.1", "`address` to listen on")
	return cmd
}

func archiveVerifyCommand(l *pitr.Location) *cobra.Command {
	var checksumsOnly bool
	cmd := &cobra.Command{
		Use:   "verify [URL]",
		Short: "Check that every moment can be restored",
		Long: `Read every object, replay every timeline, and compare the states with the digests that the cluster has
recorded and with each base. The exit status is 1 if there is damage, a gap or a difference. The output names
each, and the moments that work. It needs memory for one shard's data.

With --checksums-only it replays nothing, but still reads every object and checks its checksums, and that none
is missing. That needs no private key. Without that flag and the key, an encrypted archive fails.`,
		Example: `  redoubt archive verify s3://my-bucket/redoubt --identity archive.key`,
	}
	cmd.Flags().BoolVar(&checksumsOnly, "checksums-only", false, "replay nothing, also if the archive can be decrypted")
	return withOwnSource(cmd, l, func(ctx context.Context, s *pitr.Source) error {
		all, err := s.Verify(ctx, checksumsOnly)
		if err != nil {
			return err
		}
		var problems []error
		for _, v := range all {
			for _, text := range v.Problems {
				problems = append(problems, fmt.Errorf("%s: %s", shardTitle(v.Cluster, v.Shard), text))
			}
		}
		if !checksumsOnly && slices.ContainsFunc(all, func(v pitr.Verification) bool { return v.ChecksumsOnly }) {
			problems = append(problems, errors.New("the archive is encrypted, so nothing was replayed: name the file of the "+
				"private key with --identity, or pass --checksums-only"))
		}
		result := map[string]any{"ok": len(problems) == 0, "shards": all}
		return errors.Join(append(problems, show(cmd, result, func(w io.Writer) error {
			for i := range all {
				printVerification(terminal.New(nil, w, w), &all[i])
			}
			return nil
		}))...)
	})
}

func printVerification(ui *terminal.UI, v *pitr.Verification) {
	verdict := "whole"
	if len(v.Problems) > 0 {
		verdict = terminal.Count(len(v.Problems), "problem")
	}
	ui.Printf("%s: %s", shardTitle(v.Cluster, v.Shard), verdict)
	if v.ChecksumsOnly {
		ui.Printf("  %s read; only checksums were verified, and nothing was replayed (that takes --identity if it is "+
			"encrypted)", terminal.FormatBytes(v.Bytes))
		for _, r := range v.Works {
			ui.Printf("  the objects are whole from %s to %s", r.From.String(), r.To.String())
		}
		return
	}
	ui.Printf("  %s read, %s loaded, %d entries replayed, %s found equal", terminal.FormatBytes(v.Bytes),
		terminal.Count(v.Bases, "base"), v.Entries, terminal.Count(v.Compared, "digest"))
	for _, r := range v.Works {
		ui.Printf("  works from %s to %s", r.From.String(), r.To.String())
	}
}
