package main

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/revert"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func revertCommand() *cobra.Command {
	a, r := new(clusterclient.Admin), revert.Request{}
	var givenAddr string
	cmd := &cobra.Command{
		Use:   "revert --keys PATTERN --since TIME --until TIME",
		Short: "Take back what changed between two moments, as after a bad deploy",
		Long: `Give the matching keys that changed inside a window the values that they had before it, and delete those that
it created. Good writes to these keys inside the window go too. All other keys stay as they are.

Suppose that a faulty release ran from 14:02 to 14:20. It overwrote user:1 and user:2, and created user:3. At 14:30
the application wrote user:2 again. The first example below shows the plan: user:1 gets its value of before 14:02, and
user:3 is deleted. A key that was written after the window, as user:2 was, is a conflict and is never reverted. With a
conflict nothing changes, unless you accept it: the second example reverts user:1 and user:3, and leaves user:2. The
third example takes that revert back.

Keys that one write in the window has changed together, as both accounts of a transfer, are a group. A group goes back
whole or stays whole, unless a flag says otherwise. If every write also touches a journal, all keys are one group, and
the fourth example prevents that. Never ignore a shared balance, or a queue whose jobs are reverted.

Each end of the window is a time, or a position that "redoubt archive search" has printed, and is included. The archive
is by default that of the cluster. docs/operate/REVERT.md has all rules.`,
		Example: `  redoubt revert --keys 'user:*' --since 14:02 --until 14:20 --dry-run
  redoubt revert --keys 'user:*' --since 14:02 --until 14:20 --skip-conflicts
  redoubt revert --keys 'user:*' --since 14:02 --until 14:20 --undo
  redoubt revert --keys 'user:*' --first 1234.2 --last 1890.1 --ignore journal`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(r.Keys)+len(r.Databases) == 0 {
				return errors.New("choose the keys with --keys or --db; --keys '*' takes all")
			}
			r.Command = repeatableCommand(cmd, givenAddr)
			r.ListsKeys = wantsJSON(cmd)
			result, err := revert.Run(cmd.Context(), a, newUI(cmd), r)
			if result == nil {
				return err
			}
			return errors.Join(err, showResult(cmd, result, nil))
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&r.Keys, "keys", nil, "revert only the keys that match this `pattern`, as in KEYS; repeatable")
	f.StringArrayVar(&r.Ignore, "ignore", nil, "keys that match this `pattern`, such as a journal, stay as they are and tie no groups; repeatable")
	f.IntSliceVar(&r.Databases, "db", nil, "revert only the keys of these databases, given by `number`")
	f.StringVar(&r.Since, "since", "", "the window begins at this `time`, such as \"2026-12-17 21:01\" in local time")
	f.StringVar(&r.Until, "until", "", "the window ends at this `time`")
	f.StringVar(&r.First, "first", "", "the window begins with the command at this `position`")
	f.StringVar(&r.Last, "last", "", "the window ends with the command at this `position`")
	f.BoolVar(&r.Partial, "partial", false, "leave the keys that have changed again, and revert the others, even if that splits groups")
	f.BoolVar(&r.SkipConflicts, "skip-conflicts", false, "leave whole groups that have a conflict, and revert the others")
	f.BoolVar(&r.AllowOutside, "allow-outside", false, "accept that keys of a group stay as they are if they are outside --keys or --db")
	f.BoolVar(&r.LoseSeriesRules, "lose-series-rules", false, "with shards, revert time series without their rules that cross slots")
	f.BoolVar(&r.Undo, "undo", false, "take back what reverts of this window have written")
	f.BoolVar(&r.DryRun, "dry-run", false, "show the plan and make all checks, but change nothing")
	f.BoolVar(&r.Yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&r.UseAllMemory, "use-all-memory", false, "go on even if that takes the application's last memory")
	f.Var(notEmpty{&r.Location.URL}, "archive", "read the archive at this `URL`, or a node's data directory")
	locationFlags(&r.Location, f)
	outputFlag(cmd)
	check := connect(cmd, a).PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		givenAddr = a.Addr // The check replaces a list or a URL by one address.
		return check(cmd, args)
	}
	return cmd
}

// repeatableCommand returns the command line without passwords, and without the flags that the revert adds by itself.
func repeatableCommand(cmd *cobra.Command, addr string) string {
	words := []string{"redoubt", "revert"}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		switch f.Name {
		case "password", "since", "until", "first", "last", "partial", "skip-conflicts", "undo", "dry-run":
			return
		case "yes":
			if cmd.Flags().Changed("dry-run") { // Consent to a dry run is none to a real one.
				return
			}
		case "addr":
			words = append(words, addrWords(addr)...)
			return
		}
		for _, value := range values {
			switch {
			case f.Value.Type() != "bool":
				words = append(words, "--"+f.Name, terminal.ShellQuote(value))
			case value == "true":
				words = append(words, "--"+f.Name)
			}
		}
	})
	return strings.Join(words, " ")
}

// addrWords spells a URL as flags, which leaves out its password.
func addrWords(addr string) []string {
	e, err := clusterclient.ParseEndpoint(addr)
	if !strings.Contains(addr, "://") {
		return []string{"--addr", terminal.ShellQuote(addr)}
	} else if err != nil {
		return nil
	}
	words := []string{"--addr", terminal.ShellQuote(e.Addr)}
	if e.TLS {
		words = append(words, "--tls")
	}
	if e.User != "" {
		words = append(words, "--user", terminal.ShellQuote(e.User))
	}
	return words
}
