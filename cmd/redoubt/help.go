package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/base/config"
)

// helpColumns is the width of help texts.
const helpColumns = 100

// group is a heading of a help text, with the names below it.
type group struct{ title, names string }

// commandGroups has the headings of the commands that have many subcommands, by the command's path.
var commandGroups = map[string][]group{
	"redoubt": {
		{"Run", "dev server"},
		{"Manage a running cluster", "cluster top reset-admin"},
		{"Move data", "import export backup restore archive feed"},
		{"Other commands", "cert inspect version completion help"},
	},
	"redoubt cluster": {
		{"Look", "status check shards"},
		{"Change the members", "join remove promote demote"},
		{"Maintain", "transfer-leader drain undrain roll snapshot switch-zone"},
		{"Change the shards", "add-shard rebalance move-slots cancel-migration remove-shard retire-shards unshard " +
			"copy-users-and-functions"},
		{"Repair after a disaster", "recover abandon discard retry-entry void-entry fence-shard unfence-shard"},
	},
}

// setHelp installs the help layout and the suggestions for mistyped flags on a command and its subcommands.
func setHelp(cmd *cobra.Command) {
	cmd.SetHelpFunc(help)
	cmd.SetUsageFunc(usage)
	cmd.SetFlagErrorFunc(flagError)
}

func help(cmd *cobra.Command, _ []string) {
	fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n%s", strings.TrimSpace(reflow(cmp.Or(cmd.Long, cmd.Short))), cmd.UsageString())
}

func usage(cmd *cobra.Command) error {
	var b strings.Builder
	b.WriteString("Usage:\n")
	if !cmd.HasAvailableSubCommands() || strings.Contains(cmd.Use, " ") {
		fmt.Fprintf(&b, "  %s\n", cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s COMMAND\n", cmd.CommandPath())
	}
	if cmd.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", cmd.Example)
	}
	listCommands(&b, cmd)
	switch {
	case cmd.Flags().Lookup("node-id") != nil:
		listSettings(&b, cmd.Flags())
	case cmd.HasAvailableLocalFlags():
		fmt.Fprintf(&b, "\nFlags:\n%s", cmd.LocalFlags().FlagUsagesWrapped(helpColumns))
	}
	if cmd.HasAvailableInheritedFlags() {
		fmt.Fprintf(&b, "\nFlags of all %s commands:\n%s", cmd.Parent().Name(), cmd.InheritedFlags().FlagUsagesWrapped(helpColumns))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\nUse \"%s COMMAND --help\" for more information about a command.\n", cmd.CommandPath())
	}
	_, err := fmt.Fprint(cmd.OutOrStderr(), b.String())
	return err
}

// listCommands lists the subcommands, by topic if the command has groups.
func listCommands(b *strings.Builder, cmd *cobra.Command) {
	groups, grouped := commandGroups[cmd.CommandPath()]
	if !grouped {
		names := ""
		for _, c := range cmd.Commands() {
			names += " " + c.Name()
		}
		groups = []group{{"Commands", names}}
	}
	for _, g := range groups {
		title := "\n" + g.title + ":\n"
		for name := range strings.FieldsSeq(g.names) {
			for _, c := range cmd.Commands() {
				if c.Name() == name && (c.IsAvailableCommand() || name == "help") {
					fmt.Fprintf(b, "%s  %-*s  %s\n", title, c.NamePadding(), name, c.Short)
					title = ""
				}
			}
		}
	}
}

// listSettings lists the server's flags by section.
func listSettings(b *strings.Builder, flags *pflag.FlagSet) {
	b.WriteString("\nFlags:\n")
	flags.VisitAll(func(f *pflag.Flag) {
		if _, setting := config.Lookup(f.Name); !setting && f.Name != "help" {
			describeFlag(b, f)
		}
	})
	for _, section := range config.Sections {
		fmt.Fprintf(b, "\n%s:\n", section.Title)
		for _, s := range section.Settings {
			if f := flags.Lookup(s.Name); !f.Hidden {
				describeFlag(b, f)
			}
		}
	}
}

const flagIndent = 6

func describeFlag(b *strings.Builder, f *pflag.Flag) {
	kind, text := pflag.UnquoteUsage(f)
	if words := strings.Split(kind, "|"); len(words) > 2 {
		kind, text = "word", text+": "+strings.Join(words, ", ")
	}
	column, _ := fmt.Fprintf(b, "  --%s %s", f.Name, kind)
	if f.DefValue != "" && f.DefValue != "0" {
		b.WriteByte(' ')
		wrap(b, "(default "+f.DefValue+")", column+1, flagIndent)
	}
	b.WriteString("\n" + strings.Repeat(" ", flagIndent))
	wrap(b, text, flagIndent, flagIndent)
	b.WriteByte('\n')
}

// reflow rewraps the paragraphs of a text and leaves indented lines alone.
func reflow(text string) string {
	var b strings.Builder
	column := 0
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) != "" && line[0] != ' ' {
			column = wrap(&b, line, column, 0)
			continue
		}
		if column > 0 {
			b.WriteByte('\n')
		}
		b.WriteString(line)
		column = 0
	}
	return b.String()
}

// wrap appends text at the given column, indents continuation lines, and returns the final column.
func wrap(b *strings.Builder, text string, column, indent int) int {
	for word := range strings.FieldsSeq(text) {
		size := len([]rune(word))
		switch {
		case column == indent:
		case column+1+size > helpColumns:
			b.WriteString("\n" + strings.Repeat(" ", indent))
			column = indent
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += size
	}
	return column
}

// withSubcommands makes cmd a command that only groups others. It suggests the closest one for a mistyped name.
func withSubcommands(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return fmt.Errorf("%q is not a command of %s%s", args[0], cmd.CommandPath(), didYouMean(cmd, "", args[0]))
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(subcommands...)
	return cmd
}

// flagError suggests the closest match for an unknown flag.
func flagError(cmd *cobra.Command, err error) error {
	if words := cmd.Flags().Args(); len(words) > 0 && cmd.HasSubCommands() && cmd.Args != nil && cmd.Args(cmd, words) != nil {
		return cmd.Args(cmd, words) // the command was mistyped, not the flag
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok || unknown.GetSpecifiedShortnames() != "" {
		return err
	}
	flags := new(cobra.Command) // Cobra only suggests commands, so present the flags as commands.
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		flags.AddCommand(&cobra.Command{Use: f.Name, Hidden: f.Hidden, Run: func(*cobra.Command, []string) {}})
	})
	return fmt.Errorf("%w%s", err, didYouMean(flags, "--", unknown.GetSpecifiedName()))
}

func didYouMean(among *cobra.Command, prefix, word string) string {
	among.SuggestionsMinimumDistance = 2
	near := among.SuggestionsFor(word)
	if len(near) == 0 {
		return "; see --help"
	}
	return "; did you mean " + prefix + strings.Join(near, " or "+prefix) + "?"
}
