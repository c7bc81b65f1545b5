package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	cliPage  = "../../docs/reference/CLI.md"
	cliIntro = "# The command line\n\nThis page has the help of every command. `make rewrite` generates it.\n\n" +
		"| Command | What it does |\n| --- | --- |\n"
)

//test:rewrite
func TestPageIsFresh(t *testing.T) {
	var index, sections strings.Builder
	for _, cmd := range commandsBelow(root()) {
		fmt.Fprintf(&index, "| %s | %s |\n", linkTo(cmd), cmd.Short)
		writeSection(&sections, cmd)
	}
	page := cliIntro + index.String() + sections.String()
	if *rewrite {
		testenv.Must(t, os.WriteFile(cliPage, []byte(page), 0o644))
	}
	if testenv.ReadText(t, cliPage) != page {
		t.Error("docs/reference/CLI.md is out of date: go test ./cmd/redoubt -run TestPageIsFresh -rewrite")
	}
}

func commandsBelow(parent *cobra.Command) (all []*cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() {
			all = append(all, cmd)
			all = append(all, commandsBelow(cmd)...)
		}
	}
	return all
}

func linkTo(cmd *cobra.Command) string {
	return fmt.Sprintf("[%s](#%s)", cmd.CommandPath(), strings.ReplaceAll(cmd.CommandPath(), " ", "-"))
}

// writeSection keeps the help in a code block, since it is not Markdown. Inherited flags and settings are only linked.
func writeSection(b *strings.Builder, cmd *cobra.Command) {
	description := strings.TrimSpace(reflow(cmp.Or(cmd.Long, cmd.Short)))
	fmt.Fprintf(b, "\n## %s\n\n```text\n%s\n\n%s\n", cmd.CommandPath(), cmd.UseLine(), description)
	if cmd.HasExample() {
		fmt.Fprintf(b, "\nExamples:\n%s\n", cmd.Example)
	}
	own := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if _, isSetting := config.Lookup(f.Name); !isSetting || !hasSettings(cmd) {
			own.AddFlag(f)
		}
	})
	if own.HasAvailableFlags() {
		fmt.Fprintf(b, "\nFlags:\n%s", flagUsages(own))
	}
	b.WriteString("```\n")
	if hasSettings(cmd) {
		b.WriteString("\nEvery [setting](CONFIGURATION.md) is a flag too.\n")
	}
	for parent := cmd.Parent(); parent.HasParent(); parent = parent.Parent() {
		if parent.HasAvailablePersistentFlags() {
			fmt.Fprintf(b, "\nIt also takes the flags of %s.\n", linkTo(parent))
		}
	}
}
