package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// People bring the habits of redis-cli and redis-server. This file translates those that can mean only one thing into
// the flags that the commands declare, so that the commands and their help know nothing of them.

// cliSynonyms are the flags of redis-cli that have another name here. They apply where the command has no such flag.
var cliSynonyms = map[string]string{
	"-p": "--port", "-a": "--password", "--pass": "--password", "-u": "--addr", "--uri": "--addr", "--url": "--addr",
}

// lookingCommands change nothing, so they are accepted without "cluster" before them.
var lookingCommands = []string{"status", "check", "shards"}

// word is a positional argument, which has no name, or a flag with its value if it takes one.
type word struct {
	name, value string
	hasValue    bool
}

// translateHabits returns the arguments in the form that cobra takes.
func translateHabits(root *cobra.Command, args []string) ([]string, error) {
	args = withGroup(args)
	cmd, _, err := root.Find(args)
	if err != nil || cmd == root {
		return args, nil // Cobra reports the mistake, or runs one of its own commands.
	}
	var rest []string
	if end := slices.Index(args, "--"); end >= 0 {
		args, rest = args[:end], args[end:]
	}
	words := splitWords(cmd, args)
	if cmd.Flag("addr") != nil {
		if words, err = foldAddress(cmd, words); err != nil {
			return nil, err
		}
	}
	var translated []string
	for _, w := range words {
		switch {
		case w.name == "":
			translated = append(translated, w.value)
		case !w.hasValue:
			translated = append(translated, w.name)
		case strings.HasPrefix(w.name, "--"):
			translated = append(translated, w.name+"="+w.value)
		default:
			translated = append(translated, w.name, w.value)
		}
	}
	return append(translated, rest...), nil
}

// withGroup puts "cluster" before one of lookingCommands.
func withGroup(args []string) []string {
	if len(args) > 0 && slices.Contains(lookingCommands, args[0]) {
		return append([]string{"cluster"}, args...)
	}
	return args
}

// splitWords gives each flag its value, and the name that it has here.
func splitWords(cmd *cobra.Command, args []string) (words []word) {
	for len(args) > 0 {
		var w word
		w, args = nextWord(cmd, args)
		words = append(words, w)
	}
	return words
}

// nextWord returns the first of splitWords, and the arguments that follow it.
func nextWord(cmd *cobra.Command, args []string) (w word, rest []string) {
	arg, rest := args[0], args[1:]
	if !isFlag(arg) {
		return word{value: arg}, rest
	}
	w = word{name: arg}
	if strings.HasPrefix(arg, "--") {
		w.name, w.value, w.hasValue = strings.Cut(arg, "=")
	}
	if own := cliSynonyms[w.name]; own != "" && findFlag(cmd, w.name) == nil && knowsFlag(cmd, own) {
		w.name = own
	}
	if arg == "--json" && findFlag(cmd, arg) == nil && hasOutputFormat(cmd) {
		w = word{"--output", "json", true}
	}
	if w.name == "-h" && len(rest) > 0 && clusterclient.IsAddress(rest[0]) && knowsFlag(cmd, "--host") {
		w.name = "--host"
	}
	if count := valueCount(cmd, w.name, rest); count > 0 && !w.hasValue {
		w.value = strings.Join(rest[:count], " ")
		w.hasValue = true
		rest = rest[count:]
	}
	return w, rest
}

func isFlag(arg string) bool { return len(arg) > 1 && arg[0] == '-' }

// findFlag takes a name with its dashes, and returns nil if the command declares no such flag.
func findFlag(cmd *cobra.Command, name string) *pflag.Flag {
	if long, ok := strings.CutPrefix(name, "--"); ok {
		return cmd.Flag(long)
	}
	if len(name) == 2 {
		return cmd.Flags().ShorthandLookup(name[1:])
	}
	return nil
}

// knowsFlag is also true for the two flags that foldAddress turns into --addr.
func knowsFlag(cmd *cobra.Command, name string) bool {
	partOfAddress := name == "--host" || name == "--port"
	return findFlag(cmd, name) != nil || (partOfAddress && cmd.Flag("addr") != nil)
}

// valueCount returns how many of the arguments after a flag are its value. The settings of the server take theirs as
// in redis-server: "--bootstrap no", "--replicaof 10.0.0.1 6379".
func valueCount(cmd *cobra.Command, name string, after []string) int {
	if len(after) == 0 || !knowsFlag(cmd, name) {
		return 0
	}
	f := findFlag(cmd, name)
	if f == nil {
		return 1
	}
	setting, isSetting := config.Lookup(f.Name)
	isSetting = isSetting && hasSettings(cmd)
	switch {
	case isSetting && setting.Kind == config.Bool && isSwitchValue(after[0]):
		return 1
	case f.NoOptDefVal != "":
		return 0
	case isSetting && slices.Contains([]config.Kind{config.Words, config.EnumSet, config.Special}, setting.Kind):
		// A word with one dash belongs to the value if it is longer than a flag, as in "--bind 127.0.0.1 -::1".
		end := slices.IndexFunc(after[1:], func(arg string) bool {
			return strings.HasPrefix(arg, "--") || (isFlag(arg) && len(arg) == 2 && unicode.IsLetter(rune(arg[1])))
		})
		if end < 0 {
			return len(after)
		}
		return 1 + end
	}
	return 1
}

func isSwitchValue(arg string) bool {
	return slices.Contains([]string{"yes", "no", "true", "false"}, strings.ToLower(arg))
}

// foldAddress turns --host, --port and a redis:// URL into --addr and the flags for logging in.
func foldAddress(cmd *cobra.Command, words []word) ([]word, error) {
	var kept []word
	var addr, port *word
	for _, w := range words {
		declared := findFlag(cmd, w.name) != nil
		switch {
		case !w.hasValue:
			kept = append(kept, w)
		case w.name == "--addr", w.name == "--host" && !declared:
			addr = &w
		case w.name == "--port" && !declared:
			port = &w
		default:
			kept = append(kept, w)
		}
	}
	if addr == nil && port == nil {
		return kept, nil
	}
	host := cmp.Or(addr, &word{value: "127.0.0.1"}).value
	if strings.Contains(host, "://") {
		e, err := clusterclient.ParseEndpoint(host)
		if err != nil {
			return nil, fmt.Errorf("--addr %w", err)
		}
		host = e.Addr
		kept = append(kept, loginFlags(e)...)
		for _, blank := range []word{{"--tls", "false", true}, {"--user", "", true}, {"--password", "", true}} {
			// A URL stands for itself, so the login of the one in the environment must not go to its host.
			if !slices.ContainsFunc(kept, func(w word) bool { return w.name == blank.name }) {
				kept = append(kept, blank)
			}
		}
	}
	if port != nil {
		joined, ok := clusterclient.JoinPort(host, port.value)
		if !ok {
			return nil, fmt.Errorf("the port %q does not go with the address %q; use --addr HOST:PORT alone", port.value, host)
		}
		host = joined
	}
	return append(kept, word{"--addr", host, true}), nil
}

// loginFlags returns the flags that say what a URL says beside its address.
func loginFlags(e clusterclient.Endpoint) (flags []word) {
	if e.TLS {
		flags = append(flags, word{name: "--tls"})
	}
	if e.User != "" {
		flags = append(flags, word{"--user", e.User, true})
	}
	if e.Password != "" {
		flags = append(flags, word{"--password", e.Password, true})
	}
	return flags
}
