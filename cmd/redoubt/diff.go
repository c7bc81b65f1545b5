package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/dataset"
	"github.com/redoubtdb/redoubt/internal/app/tools/diff"
	"github.com/redoubtdb/redoubt/internal/app/tools/importer"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// currencyFlags adds the flags that say how current the keys of a source must be.
func currencyFlags(cmd *cobra.Command, o *dataset.Options) {
	cmd.Flags().BoolVar(&o.AllowStale, "allow-stale", false, "read a server that has no leader or has lost its master, although its keys may be outdated")
	cmd.Flags().BoolVar(&o.RequireLeader, "require-leader", false, "also fail for a backup that no leader has confirmed, and for addresses of two clusters")
	cmd.MarkFlagsMutuallyExclusive("allow-stale", "require-leader")
}

var errDifferent = errors.New("the two sides differ")

// failureStatus returns the exit status for an error. As in diff(1), the 1 of a comparison means only a difference.
func failureStatus(failed *cobra.Command, err error) int {
	if failed.CommandPath() == "redoubt diff" && !errors.Is(err, errDifferent) {
		return 2
	}
	return 1
}

func diffCommand() *cobra.Command {
	from := dataset.Options{Version: version}
	var o diff.Options
	cmd := &cobra.Command{
		Use:   "diff A B",
		Short: "Compare the keys of servers, files or earlier moments",
		Long: `Compare the content and expiry of all keys, whatever their encodings. Nothing is written. The exit status is
0 if they are equal, 1 if they differ, and 2 if not everything could be compared.

A running Redis, Valkey or Redoubt is redis://[[user]:password@]host[:port], or rediss:// for TLS. With shards,
name any node. --user and --password are for a server that asks for a login which its URL lacks. The password
of A can also be in ` + importer.SourcePasswordEnv + `. The user needs +@read +info +select +cluster|slots.

Any node stands for its whole cluster, whose leaders are read. But if both sides are nodes of one cluster, just
these two nodes are compared, and they must belong to the same shard. A side without a leader, or a replica
without its master, is refused unless you give --allow-stale. To read a Redoubt without a
leader, the user also needs +redoubt|consistency.

Reading resets the idle times by which a server evicts keys, unless it allows CLIENT NO-TOUCH, as Redis does
from 7.2 on. The command warns of that first. Name a replica or a file to spare such a server.

A side can also be an RDB file, a backup, an append-only file or an appendonlydir, gzipped or not, or - for the
standard input. Or it is an archive's URL or folder. Add @TIME or @before:POSITION to an archive for another
moment than the newest. Such a side is loaded into memory. What has expired by the time of the later side is no
difference.

On a running server, a difference counts once both values have stayed the same for --settle. Raise that if one
side follows the other with a longer lag. A key that keeps changing and is never seen equal is not compared.

Differences of content are listed first, and those of deadlines last, beginning with the largest. MIGRATE and
many other tools copy times to live, which shifts the deadlines a little. --expiry-tolerance allows for that.

Users, functions and search indexes are left out. So are the order of members in JSON objects, the idle times,
idle consumers, lag counters and idempotent IDs of streams, and the key that a running import keeps for itself.
The open bucket of a time series' rule counts if both of its keys are chosen.`,
		Example: `  redoubt diff redis://:secret@10.0.0.9 rediss://10.0.0.1 --cacert ca.crt
  redoubt diff appendonlydir redis://10.0.0.1 --expiry-tolerance 1s
  redoubt diff backup.rdb.gz redis://127.0.0.1 --keys 'user:*' --json
  redoubt diff "s3://my-bucket/redoubt@10m ago" redis://127.0.0.1
  redoubt diff data/archive@before:1234.2 data/archive`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 || slices.Contains(args, "") {
				return fmt.Errorf("two sides are needed; %s", howToCall(cmd))
			}
			if o.Limit < 0 || o.Settle < 0 || o.ExpiryTolerance < 0 ||
				slices.ContainsFunc(from.Databases, func(db int) bool { return db < 0 }) {
				return errors.New("--db, --limit, --settle and --expiry-tolerance cannot be negative")
			}
			if slices.Contains(from.Keys, "") {
				return errors.New("--keys is empty")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := terminal.Interruptible(cmd.Context())
			defer stop()
			from.Access.Network = networkOf(cmd)
			sides, err := sideOptions(args, from)
			if err != nil {
				return err
			}
			a, b, err := dataset.OpenPair(ctx, newUI(cmd), [2]string(args), sides)
			if err != nil {
				return err
			}
			defer a.Close()
			defer b.Close()
			o.Filter, o.Progress, o.Warn = from.Filter, diffProgress(cmd.ErrOrStderr()), newUI(cmd).Warnf
			return showDiff(cmd, diff.Run(ctx, a, b, o))
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&from.Keys, "keys", nil, "compare only the keys that match this `pattern`, as in KEYS; repeatable")
	f.IntSliceVar(&from.Databases, "db", nil, "compare only these databases, given by `number`")
	f.IntVar(&o.Limit, "limit", 100, "list only this many of the keys that differ; 0 for all")
	f.DurationVar(&o.Settle, "settle", 2*time.Second, "how long a difference must last on a running server")
	f.DurationVar(&o.ExpiryTolerance, "expiry-tolerance", 0, "how far apart two deadlines may be and still count as equal")
	currencyFlags(cmd, &from)
	accessFlags(&from.Access, f)
	locationFlags(&from.Archive, f)
	outputFlag(cmd)
	return cmd
}

// sideOptions returns the options for a first and a second source. The first may have a password of its own.
func sideOptions(sources []string, o dataset.Options) (sides [2]dataset.Options, _ error) {
	if slices.Equal(sources, []string{importer.StandardInput, importer.StandardInput}) {
		return sides, errors.New("only one source can be the standard input")
	}
	if err := completeAccess(&o.Access); err != nil {
		return sides, err
	}
	first := o
	password, err := clusterclient.Password("", importer.SourcePasswordEnv)
	if password != "" {
		first.Access.User, first.Access.Password = "", password
	}
	return [2]dataset.Options{first, o}, err
}

// completeAccess fills in from the environment what the flags of a command without --addr have left open.
func completeAccess(o *clusterclient.Options) (err error) {
	o.User = cmp.Or(o.User, os.Getenv(userEnv))
	if o.Files.CADir == "" {
		o.Files.CA = cmp.Or(o.Files.CA, os.Getenv(cacertEnv))
	}
	if o.Files.Cert == "" && o.Files.Key == "" {
		o.Files.Cert, o.Files.Key = os.Getenv(certEnv), os.Getenv(keyEnv)
	}
	if (o.Files.Cert == "") != (o.Files.Key == "") {
		return errors.New("--cert and --key are for TLS, and must be used together; --keys chooses keys of the data")
	}
	o.Password, err = findPassword(o.Password)
	return err
}

func diffProgress(w io.Writer) func(*diff.Report) {
	const interval = 5 * time.Second
	last := time.Now()
	return func(r *diff.Report) {
		if time.Since(last) >= interval {
			last = time.Now()
			fmt.Fprintf(w, "so far %s\n", diffCounts(r))
		}
	}
}

func diffCounts(r *diff.Report) string {
	return fmt.Sprintf("%d equal, %d different, %d only in A, %d only in B, %d not compared",
		r.Equal, r.Different, r.OnlyInA, r.OnlyInB, r.NotCompared)
}

func printDiffSummary(ui *terminal.UI, r *diff.Report) {
	ui.Printf("A: %s\nB: %s\n%s", r.A, r.B, diffCounts(r))
	if r.OtherExpiry > 0 {
		ui.Printf("of the different keys, %d in content and %d only in deadlines", r.Different-r.OtherExpiry, r.OtherExpiry)
	}
	if r.ExpiryGapMax > 0 {
		ui.Printf("deadlines are up to %v apart; see --expiry-tolerance", time.Duration(r.ExpiryGapMax)*time.Millisecond)
	}
	if r.Tolerated > 0 {
		ui.Printf("of the equal keys, %d only within the tolerance", r.Tolerated)
	}
	ui.Printf("left out: %s", strings.Join(r.LeftOut, ", "))
	for _, caveat := range r.Caveats {
		ui.Printf("%s", caveat)
	}
}

// showDiff prints the report, and returns an error unless all is equal.
func showDiff(cmd *cobra.Command, r *diff.Report) error {
	err := show(cmd, r, func(w io.Writer) error {
		ui := terminal.New(nil, w, w)
		printDiffSummary(ui, r)
		for _, k := range r.Keys {
			ui.Printf("\n%s in db %d: %s\n  A: %s\n  B: %s", content.Quote(k.Name), k.DB, string(k.Verdict), k.A, k.B)
		}
		if more := r.Differences() + r.NotCompared - len(r.Keys); more > 0 {
			ui.Printf("\nand %d more; see --limit", more)
		}
		return nil
	})
	if err != nil || r.Result == diff.Equal {
		return err
	}
	if r.Result == diff.Different {
		return errDifferent
	}
	err = errors.New("not everything could be compared")
	for _, problem := range r.Problems {
		err = fmt.Errorf("%w; %s", err, problem)
	}
	return err
}
