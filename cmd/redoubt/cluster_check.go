package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/checklist"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func checkCommand(a *clusterclient.Admin) *cobra.Command {
	var c clusteradmin.Check
	var production, upgrade bool
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Exit with status 0 if the cluster is healthy",
		Long: `Check that every shard has a leader, that no member is stuck or more than 1,024 entries behind, that all
shards have the same search indexes, and that a write sent to --addr is acknowledged, or to the leader if that is a
witness. The write changes no data. Otherwise the command prints the reason and exits with status 1.

--strict is for monitoring. It also fails unless every node could take over: it has the same kinds of port, limits,
secrets and archive as the others, can write to that archive, and has a certificate that is valid for its addresses
and for 14 more days. A full memory, an archive that lags, a node at maxclients, nodes that announce the same client
address and a log time that is far ahead of the clocks fail it too. Without --strict these
are warnings, so that a script can wait for the cluster while a setting changes node by node. --strict also fails if
this machine reaches some members at their client addresses, but not others. And it compares the shards' users, functions, secrets, policies and archives, and warns of what your user may not read.

--production includes that. It goes through the production checklist on every node of every shard, and prints a
verdict for each item.
The exit status is 1 if an item has FAILED, or is UNKNOWN because a node did not tell. Each leader lists its archive
for the check, and --patience also waits for the archive to pass. A warning is a choice that you
may have made on purpose. Unchecked items cannot be seen from here, and are left to you.

--upgrade checks only that the nodes' release allows a rolling upgrade. It fails unless they run 1.2.0 or later,
and their upgrade to 1.2.0 is final. If no leader tells, it warns and passes, so that it does not stand in the way
of an upgrade with all nodes stopped.`,
		Example: `  redoubt cluster check --voters 3 --patience 1m
  redoubt cluster check --strict
  redoubt cluster check --production
  redoubt cluster check --production --except archive,drill`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if upgrade {
				return checkUpgrade(cmd, a)
			}
			if production {
				return checkProduction(cmd, a, c)
			}
			for _, topic := range c.Except {
				if !c.Strict || !slices.Contains(finding.Topics, topic) {
					return errors.New("--except needs --production, or --strict and some of " + strings.Join(finding.Topics, ", "))
				}
			}
			o, err := c.Run(cmd.Context(), a)
			if err != nil {
				return fmt.Errorf("check: %w", err)
			}
			format, warnings := "the cluster is healthy", []any{}
			if refusals := o.WriteRefusals(); len(refusals) > 0 {
				format, warnings = "the nodes are in order, but %s", []any{strings.Join(refusals, "; ")}
			}
			others := slices.DeleteFunc(o.Problems, func(problem string) bool { return problem == o.WriteRefusal })
			for _, problem := range slices.Concat(o.Findings(), others, o.ShardWarnings, o.Uncompared, o.Unreached, o.FormerData()) {
				format += "\nwarning: %s"
				warnings = append(warnings, problem)
			}
			return report(cmd, "check", "", format, warnings...)
		},
	}
	f := cmd.Flags()
	f.IntVar(&c.Voters, "voters", 0, "the least `number` of voters in each shard")
	f.IntVar(&c.Shards, "shards", 0, "the `number` of shards (default: any)")
	f.DurationVar(&c.Patience, "patience", 0, "how long to wait for the cluster to become healthy")
	f.BoolVar(&c.Strict, "strict", false, "also fail if a node could not take over, or the archive lags")
	f.BoolVar(&production, "production", false, "go through the production checklist")
	f.BoolVar(&upgrade, "upgrade", false, "only check that the nodes' release allows a rolling upgrade to this one")
	f.StringSliceVar(&c.Except, "except", nil, "`items` of the checklist to leave unchecked")
	for _, other := range []string{"voters", "shards", "strict", "production"} {
		cmd.MarkFlagsMutuallyExclusive("upgrade", other)
	}
	return cmd
}

func checkUpgrade(cmd *cobra.Command, a *clusterclient.Admin) error {
	switch err := clusteradmin.CheckUpgrade(cmd.Context(), a); {
	case errors.Is(err, clusterclient.ErrOlder):
		return fmt.Errorf("check: %w", err)
	case err != nil:
		return report(cmd, "check", "", "warning: the cluster's release is unknown: %s", err.Error())
	}
	return report(cmd, "check", "", "the nodes' release allows a rolling upgrade; cluster roll also checks their files")
}

func checkProduction(cmd *cobra.Command, a *clusterclient.Admin, health clusteradmin.Check) error {
	r, err := checklist.Run(cmd.Context(), a, health, health.Except)
	if err != nil {
		return fmt.Errorf("check: %w", err)
	}
	if err := show(cmd, r, func(w io.Writer) error { return printChecklist(w, r, cmd) }); err != nil {
		return err
	}
	if len(r.Blockers) > 0 {
		return fmt.Errorf("check: not ready for production: %s", strings.Join(r.Blockers, ", "))
	}
	return nil
}

// printChecklist prints an item's findings, or its requirement if it has none.
func printChecklist(w io.Writer, r *checklist.Report, cmd *cobra.Command) error {
	const indent = 26
	var b strings.Builder
	count := make(map[checklist.Verdict]int)
	for _, item := range r.Items {
		count[item.Verdict]++
		verdict, lines := string(item.Verdict), item.Findings
		if item.Verdict.Blocks() {
			verdict = strings.ToUpper(verdict)
		}
		if item.Verdict == checklist.Unchecked {
			lines = []string{"make sure that " + item.Requirement}
		} else if len(lines) == 0 {
			lines = []string{item.Requirement}
		}
		label := fmt.Sprintf("%-11s%s", verdict, item.Name)
		for _, line := range lines {
			fmt.Fprintf(&b, "%-*s", indent, label)
			wrapAdvice(&b, cmd, terminal.Sanitize(line), indent)
			b.WriteByte('\n')
			label = ""
		}
	}
	fmt.Fprintf(&b, "\n%d ok, %s, %d failed, %d unknown, %d unchecked; docs/operate/PRODUCTION.md explains each item\n",
		count[checklist.OK], terminal.Count(count[checklist.Warning], "warning"), count[checklist.Failed],
		count[checklist.Unknown], count[checklist.Unchecked])
	_, err := io.WriteString(w, b.String())
	return err
}
