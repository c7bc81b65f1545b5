package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/feedtail"
	"github.com/redoubtdb/redoubt/internal/app/tools/feedtail/follow"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func feedCommand() *cobra.Command {
	return withSubcommands(&cobra.Command{Use: "feed", Short: "Read a change feed"}, feedTailCommand())
}

func feedTailCommand() *cobra.Command {
	var (
		a          = new(clusterclient.Admin)
		c          follow.Config
		resumeFile string
	)
	cmd := &cobra.Command{
		Use:   "tail NAME",
		Short: "Print the records of a feed as lines of JSON",
		Long: `Print the records of a feed that FEED CREATE has made, one JSON object a line. It follows all shards, keeps the
order of each key, and waits through failovers. If it has missed records, it ends with FEEDGAP and status 1.

A line has id, shard and the fields of the record, without those that are empty. Collections, documents, patches and
extra are embedded as JSON. A key or string that is not UTF-8, and the DUMP of a filter or sketch, is in key_base64,
value_base64 or old_base64 instead.

The position is saved after its lines have been written, so a run that was killed may repeat some. Lines that still
wait in a pipe count as written. It uses no consumer group, so remove-shard does not wait for it.

--from copy prints the keys that exist at its own pace, and resumes that too. --from scan starts a scan that all readers
of the feed share, which does not wait for it.

Its user needs +xread +xlen +feed|info, the streams and the feed's keys, as in ~__feed__:orders* %R~order:*.
--from copy also needs +feed|read, and --from scan +feed|scan.`,
		Example: `  redoubt feed tail orders --from end | jq -r 'select(.op == "del") | .key'
  redoubt feed tail orders --from copy --resume orders.position >> orders.jsonl`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("feed tail takes the name of one feed; FEED LIST shows them")
			}
			if !slices.Contains([]follow.Start{follow.Oldest, follow.End, follow.Copy, follow.Scan}, c.Start) {
				return errors.New("--from takes oldest, end, copy or scan")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			// A signal lets the batch that is being printed reach the file of --resume. A second one does not wait.
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			context.AfterFunc(ctx, stop)
			c.Addrs, c.Options, c.Feed = a.Given(), a.Options, args[0]
			c.Warn = func(err error) { cmd.PrintErrln("redoubt: still trying:", terminal.ErrorText(err)) }
			err := feedtail.Run(ctx, c, resumeFile, cmd.OutOrStdout())
			if err == nil || errors.Is(err, context.Cause(ctx)) && !c.UntilCaughtUp {
				return nil
			}
			return fmt.Errorf("feed tail: %w", err)
		},
	}
	f := cmd.Flags()
	f.StringVar((*string)(&c.Start), "from", string(follow.Oldest),
		"`place` to start without a saved position: oldest, end, or copy or scan, which also print the keys that exist")
	f.StringVar(&resumeFile, "resume", "", "`file` that keeps the position; it is created if it does not exist")
	f.BoolVar(&c.UntilCaughtUp, "until-caught-up", false, "exit after the records that exist now, and those of a running scan")
	return connect(cmd, a)
}
