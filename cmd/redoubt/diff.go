package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/content"
	"github.com/redoubtdb/redoubt/internal/tools/dataset"
	"github.com/redoubtdb/redoubt/internal/tools/diff"
	"github.com/redoubtdb/redoubt/internal/tools/importer"
)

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
of A can also be in ` + importer.SourcePasswordEnv + `.

A side can also be an RDB file or a backup, gzipped or not, or an archive's URL or folder. Add @TIME or
@before:POSITION to an archive for another moment than the newest. Such a side is loaded into memory. What has
expired by the time of the later side is no difference.

On a running server, a difference counts once both values have stayed the same for --settle. Raise that if one
side follows the other with a longer lag. A key that keeps changing and is never seen equal is not compared.

Users, functions and search indexes are left out. So are the order of members in JSON objects, and the idle
times, idle consumers, lag counters and idempotent IDs of streams.`,
		Example: `  redoubt diff redis://:secret@10.0.0.9 rediss://10.0.0.1 --cacert ca.crt
  redoubt diff backup.rdb.gz redis://127.0.0.1 --keys 'user:*' --json
  redoubt diff "s3://my-bucket/redoubt@10m ago" redis://127.0.0.1
  redoubt diff data/archive@before:1234.2 data/archive`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 || slices.Contains(args, "") {
				return fmt.Errorf("two sides are needed; %s", howToCall(cmd))
			}
			if o.Limit < 0 || o.Settle < 0 || slices.ContainsFunc(from.Databases, func(db int) bool { return db < 0 }) {
				return errors.New("--db, --limit and --settle cannot be negative")
			}
			if slices.Contains(from.Keys, "") {
				return errors.New("--keys is empty")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := terminal.Interruptible(cmd.Context())
			defer stop()
			a, b, err := openSides(ctx, newUI(cmd), args, from)
			if err != nil {
				return err
			}
			defer a.Close()
			defer b.Close()
			o.Progress = diffProgress(cmd.ErrOrStderr())
			return showDiff(cmd, diff.Run(ctx, a, b, o))
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&from.Keys, "keys", nil, "compare only the keys that match this `pattern`, as in KEYS; repeatable")
	f.IntSliceVar(&from.Databases, "db", nil, "compare only these databases, given by `number`")
	f.IntVar(&o.Limit, "limit", 100, "list only this many of the keys that differ; 0 for all")
	f.DurationVar(&o.Settle, "settle", 2*time.Second, "how long a difference must last on a running server")
	accessFlags(&from.Access, f)
	locationFlags(&from.Archive, f)
	outputFlag(cmd)
	return cmd
}

func openSides(ctx context.Context, ui *terminal.UI, sources []string, o dataset.Options) (a, b dataset.Dataset, err error) {
	sides, err := sideOptions(o)
	if err != nil {
		return nil, nil, err
	}
	if a, err = dataset.Open(ctx, ui, sources[0], sides[0]); err != nil {
		return nil, nil, fmt.Errorf("side A: %w", err)
	}
	if b, err = dataset.Open(ctx, ui, sources[1], sides[1]); err != nil {
		a.Close()
		return nil, nil, fmt.Errorf("side B: %w", err)
	}
	return a, b, nil
}

// sideOptions returns the options for a first and a second source. The first may have a password of its own.
func sideOptions(o dataset.Options) ([]dataset.Options, error) {
	if err := completeAccess(&o.Access); err != nil {
		return nil, err
	}
	first := o
	password, err := clusterclient.Password("", importer.SourcePasswordEnv)
	if password != "" {
		first.Access.User, first.Access.Password = "", password
	}
	return []dataset.Options{first, o}, err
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

// showDiff prints the report, and returns an error unless all is equal.
func showDiff(cmd *cobra.Command, r *diff.Report) error {
	err := show(cmd, r, func(w io.Writer) error {
		ui := terminal.New(nil, w, w)
		ui.Printf("A: %s\nB: %s\n%s", r.A, r.B, diffCounts(r))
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
