package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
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
		{"Run", "dev server proxy"},
		{"Set up servers", "init apply rotate rebuild install"},
		{"Manage a running cluster", "cluster top usage reset-admin"},
		{"Move data", "import export diff backup restore revert archive feed"},
		{"Other commands", "cert inspect version completion help"},
	},
	"redoubt cluster": {
		{"Look", "status check"},
		{"Change the members", "join remove promote demote"},
		{"Maintain", "config acl transfer-leader drain undrain roll snapshot switch-zone"},
		{"Repair after a disaster", "recover abandon discard retry-entry void-entry correct-time"},
		{"Shards (a cluster that fits into one machine's memory needs none of these)", "shards add-shard rebalance " +
			"move-slots cancel-migration remove-shard retire-shards unshard copy-users-and-functions fence-shard " +
			"unfence-shard"},
	},
}

// firstSettings are those that nearly every cluster needs, in the order in which one meets them.
var firstSettings = []string{
	"node-id", "dir", "bind", "port", "requirepass", "raft-addr", "masterauth", "bootstrap", "join", "maxmemory",
	"archive-url", "http-port", "http-bind", "tls-port", "node-tls",
}

// otherNames gives the command that people mean by a word which they know from Redis, etcd or Consul.
var otherNames = map[string]string{
	"start": "redoubt server", "run": "redoubt server", "agent": "redoubt server", "serve": "redoubt server",
	"info": "redoubt cluster status", "nodes": "redoubt cluster status", "members": "redoubt cluster status",
	"list": "redoubt cluster status", "health": "redoubt cluster check", "failover": "redoubt cluster transfer-leader",
	"add": "redoubt cluster join", "add-node": "redoubt cluster join", "meet": "redoubt cluster join",
	"forget": "redoubt cluster remove", "del-node": "redoubt cluster remove", "leave": "redoubt cluster remove",
	"reshard": "redoubt cluster move-slots", "upgrade": "redoubt cluster roll", "migrate": "redoubt import",
	"du": "redoubt usage", "memory": "redoubt usage", "bigkeys": "redoubt usage", "memkeys": "redoubt usage",
	"cli": "redis-cli", "ping": "redis-cli PING", "get": "redis-cli GET", "set": "redis-cli SET",
}

// setHelp installs the help layout and the suggestions for mistyped flags on a command and its subcommands.
func setHelp(cmd *cobra.Command) {
	cmd.SetHelpFunc(help)
	cmd.SetUsageFunc(usage)
	cmd.SetFlagErrorFunc(flagError)
}

func help(cmd *cobra.Command, args []string) {
	fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n%s", strings.TrimSpace(reflow(cmp.Or(cmd.Long, cmd.Short))), cmd.UsageString())
	if i := slices.Index(args, "-h"); i >= 0 && i+1 < len(args) && !isFlag(args[i+1]) && cmd.Flag("addr") != nil {
		fmt.Fprintln(cmd.OutOrStdout(), "\nUnlike in redis-cli, -h asks for this help. To name a host, use --addr HOST:PORT.")
	}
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
	case hasSettings(cmd):
		listSettings(&b, cmd.Flags())
	case cmd.HasAvailableLocalFlags():
		fmt.Fprintf(&b, "\nFlags:\n%s", flagUsages(cmd.LocalFlags()))
	}
	if cmd.HasAvailableInheritedFlags() {
		fmt.Fprintf(&b, "\nFlags of all %s commands:\n%s", cmd.Parent().Name(), flagUsages(cmd.InheritedFlags()))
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

// hasSettings reports whether the command has a flag for each setting of the server.
func hasSettings(cmd *cobra.Command) bool { return cmd.Flags().Lookup("node-id") != nil }

// listSettings lists the server's flags: firstSettings, those that are no settings, and the others by section.
func listSettings(b *strings.Builder, flags *pflag.FlagSet) {
	b.WriteString("\nThe settings that nearly every cluster needs:\n")
	for _, name := range firstSettings {
		describeFlag(b, flags.Lookup(name))
	}
	b.WriteString("\nFlags:\n")
	flags.VisitAll(func(f *pflag.Flag) {
		if _, setting := config.Lookup(f.Name); !setting && f.Name != "help" {
			describeFlag(b, f)
		}
	})
	for _, section := range config.Sections {
		fmt.Fprintf(b, "\n%s:\n", section.Title)
		for _, s := range section.Settings {
			if f := flags.Lookup(s.Name); !f.Hidden && !slices.Contains(firstSettings, s.Name) {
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
		column = wrapWord(b, word, column, indent)
	}
	return column
}

func wrapWord(b *strings.Builder, word string, column, indent int) int {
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
	return column + size
}

// withSubcommands makes cmd a command that only groups others. It suggests the closest one for a mistyped name.
func withSubcommands(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return fmt.Errorf("%q is not a command of %s%s", args[0], cmd.CommandPath(), suggestCommand(cmd, args[0]))
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(subcommands...)
	return cmd
}

// suggestCommand looks for a name among all commands, then among otherNames, and then for a similar one in parent.
func suggestCommand(parent *cobra.Command, name string) string {
	paths := commandsNamed(parent.Root(), name)
	if other := otherNames[strings.ToLower(name)]; other != "" {
		paths = append([]string{other}, paths...)
	}
	if len(paths) == 0 {
		return didYouMean(parent, "", name)
	}
	return `; did you mean "` + strings.Join(paths, `" or "`) + `"?`
}

func commandsNamed(parent *cobra.Command, name string) (paths []string) {
	for _, c := range parent.Commands() {
		if c.Name() == name && c.IsAvailableCommand() {
			paths = append(paths, c.CommandPath())
		}
		paths = append(paths, commandsNamed(c, name)...)
	}
	return paths
}

// flagError suggests the closest match for an unknown flag.
func flagError(cmd *cobra.Command, err error) error {
	if words := cmd.Flags().Args(); len(words) > 0 && cmd.HasSubCommands() && cmd.Args != nil {
		if mistyped := cmd.Args(cmd, words); mistyped != nil {
			return mistyped // The command was mistyped, not the flag.
		}
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	if short := unknown.GetSpecifiedShortnames(); short != "" {
		if cmd.Flag(short) != nil {
			return fmt.Errorf("unknown flag: -%s; did you mean --%[1]s?", short)
		}
		return fmt.Errorf("unknown flag: -%s; see %s --help", unknown.GetSpecifiedName(), cmd.CommandPath())
	}
	if now, renamed := renamedFlags[cmd.Name()+" --"+unknown.GetSpecifiedName()]; renamed {
		return fmt.Errorf("%w; its name is now %s", err, now)
	}
	if server, _, _ := cmd.Find([]string{"server"}); !cmd.HasParent() && server.Flag(unknown.GetSpecifiedName()) != nil {
		return fmt.Errorf(`%w; a node is started with "redoubt server" and its flags`, err)
	}
	flags := new(cobra.Command) // Cobra only suggests commands, so present the flags as commands.
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		flags.AddCommand(&cobra.Command{Use: f.Name, Hidden: f.Hidden, Run: func(*cobra.Command, []string) {}})
	})
	return fmt.Errorf("%w%s", err, didYouMean(flags, "--", unknown.GetSpecifiedName()))
}

// renamedFlags has the present names of the last release's flags. The old ones did not say what they give up, so they
// are no aliases.
var renamedFlags = map[string]string{
	"recover --force":      "--risk-two-clusters",
	"void-entry --retire":  "--retire-and-risk-writes",
	"remove-shard --force": "--lose-feed-records",
}

func didYouMean(among *cobra.Command, prefix, word string) string {
	among.SuggestionsMinimumDistance = 2
	near := among.SuggestionsFor(word)
	if len(near) == 0 {
		return "; see --help"
	}
	return "; did you mean " + prefix + strings.Join(near, " or "+prefix) + "?"
}

// flagUsages lists flags as people type them. pflag alone prints a switch as "--yes[=true|false]", which also widens
// the column of the names.
func flagUsages(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		copied := *f
		if f.Value.Type() == "bool" {
			copied.Value = plainSwitch{f.Value}
		}
		shown.AddFlag(&copied)
	})
	return shown.FlagUsagesWrapped(helpColumns)
}

// plainSwitch hides the method IsBoolFlag, by which pflag decides to print the values of a switch.
type plainSwitch struct{ pflag.Value }
