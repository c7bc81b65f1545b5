package shards

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// Commands returns the subcommands of "redoubt cluster" that deal with shards.
func Commands(a *client.Admin) []*cobra.Command {
	o := &operation{Admin: a}
	return []*cobra.Command{
		listCommand(a), addCommand(o), rebalanceCommand(o), moveCommand(o), removeCommand(o), cancelCommand(o),
		fenceCommand(o), unfenceCommand(o),
	}
}

// operation is one run of a command that changes the shards.
type operation struct {
	*client.Admin
	yes, dryRun bool
	patience    time.Duration
	in          io.Reader
	// progress has the writer for everything that is meant for people, which is stderr if the output is JSON.
	progress *terminal.Progress
	// reached is set once a failure to connect is more likely a failover than a wrong address.
	reached bool
	outcome outcome
}

// outcome is the JSON output of an operation.
type outcome struct {
	Operation string `json:"operation"`
	DryRun    bool   `json:"dry_run"`
	// Shards has the ids of the shards to add, remove, fence or unfence, and Moves what is to be moved or canceled.
	Shards []string `json:"shards"`
	Moves  []move   `json:"moves"`
	Result string   `json:"result"`
}

const (
	defaultPatience = 5 * time.Minute
	shardHelp       = "\n\nSHARD is the beginning of a shard's id, or the client address of one of its nodes."
)

// errDryRun ends an operation where it would ask for confirmation.
var errDryRun = errors.New("dry run")

// command adds the common flags and output to cmd. run returns a sentence that describes the result.
func (o *operation) command(cmd *cobra.Command, run func(ctx context.Context, args []string) (string, error)) *cobra.Command {
	f := cmd.Flags()
	f.BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&o.dryRun, "dry-run", false, "show the plan and change nothing")
	f.DurationVar(&o.patience, "patience", defaultPatience, "how long to wait for a shard that is unavailable or makes no progress")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.in, o.progress = cmd.InOrStdin(), terminal.NewProgress(cmd.OutOrStdout())
		if o.Output == terminal.OutputJSON {
			o.progress = terminal.NewProgress(cmd.ErrOrStderr())
		}
		o.outcome = outcome{Operation: cmd.Name(), DryRun: o.dryRun, Shards: []string{}, Moves: []move{}}
		result, err := run(cmd.Context(), args)
		if errors.Is(err, errDryRun) {
			result = "This was a dry run. Nothing was changed."
		} else if err != nil {
			return fmt.Errorf("%s: %w", cmd.Name(), err)
		}
		if o.Output == terminal.OutputJSON {
			o.outcome.Result = result
			return terminal.PrintJSON(cmd.OutOrStdout(), o.outcome)
		}
		return terminal.PrintText(cmd.OutOrStdout(), "%s\n", result)
	}
	return cmd
}

// printf prints a line above the progress bar.
func (o *operation) printf(format string, args ...any) {
	o.progress.Clear()
	terminal.PrintText(o.progress.Out, format+"\n", args...)
}

// confirm returns nil if the plan that was just printed may be carried out. The operator must type answer.
func (o *operation) confirm(answer string) error {
	o.printf("")
	switch {
	case o.dryRun:
		return errDryRun
	case o.yes:
		return nil
	case !terminal.IsTerminal(o.in):
		return errors.New("nothing was changed, because there is no terminal to confirm in; add --yes")
	}
	terminal.PrintText(o.progress.Out, "Type %s to continue: ", answer)
	if !terminal.Confirm(o.in, answer) {
		return errors.New("not confirmed; nothing was changed")
	}
	return nil
}
