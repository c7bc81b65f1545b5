package main

import (
	"fmt"
	"math"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// These check the number of a command's arguments. Unlike cobra's checks, they say what to type.
var (
	noArgs      = argCount(0, 0)
	oneArg      = argCount(1, 1)
	optionalArg = argCount(0, 1)
	someArgs    = argCount(1, math.MaxInt)
)

func argCount(fewest, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < fewest:
			return fmt.Errorf("an argument is missing; %s", howToCall(cmd))
		case len(args) <= most:
			return nil
		case cmd.Flag("addr") != nil && cmd.Flag("to") == nil && clusterclient.IsAddress(args[most]):
			return fmt.Errorf("unexpected argument %q; to name the node to ask, use --addr %[1]s", args[most])
		}
		return fmt.Errorf("unexpected argument %q; %s", args[most], howToCall(cmd))
	}
}

// howToCall gives the form of a command and its first example.
func howToCall(cmd *cobra.Command) string {
	text := usageLeadIn + cmd.UseLine()
	if example, _, _ := strings.Cut(cmd.Example, "\n"); example != "" {
		text += "\nFor example: " + strings.TrimSpace(example)
	}
	return text
}

// argAsFlag lets a command take the value of a flag as its argument instead.
func argAsFlag(name string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || cmd.Flag(name).Changed {
			return noArgs(cmd, args)
		}
		return cmd.Flags().Set(name, args[0])
	}
}

// argAsOutput lets a command take the file of --out as its argument. Whoever types "backup list" or "backup old.rdb"
// may mean to read, so the argument must look like a file's name, and must not replace a file.
func argAsOutput(cmd *cobra.Command, args []string) error {
	if len(args) != 1 || !strings.ContainsAny(args[0], "./") || clusterclient.IsAddress(args[0]) {
		return noArgs(cmd, args)
	}
	if _, err := os.Lstat(args[0]); err == nil {
		return fmt.Errorf(`%s exists: give it with -o to replace it, or check it with "redoubt backup verify"`, args[0])
	}
	return argAsFlag("out")(cmd, args)
}

const usageLeadIn = "the usage is: "
