// Command redoubt is the server and the tools that operate a cluster, in one binary. This package has their flags, help
// and result tables. The work is done by the packages in internal.
package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/redisserver"
	"github.com/redoubtdb/redoubt/internal/base/process/cmdline"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func main() {
	if actsAsRedisServer(os.Args) {
		cmdline.Overwrite(redisserver.MaskSecrets)
		os.Exit(executeRedisServer(os.Args[1:]))
	}
	cmd := root()
	cmdline.Overwrite(func(args []string) []string { return maskSecrets(cmd, args) })
	os.Exit(executeArgs(cmd, os.Args[1:]))
}

// executeArgs runs the command with the arguments as the user typed them, and returns the exit status.
func executeArgs(cmd *cobra.Command, args []string) int {
	args, err := translateHabits(cmd, args)
	if err != nil {
		cmd.PrintErrln("redoubt:", terminal.ErrorText(err))
		return 1
	}
	cmd.SetArgs(args)
	return execute(cmd)
}

// execute runs the command, prints its error if it fails, and returns the exit status.
func execute(cmd *cobra.Command) int {
	ran, err := cmd.ExecuteC()
	terminal.StopHeartbeat(ran.ErrOrStderr())
	if err != nil {
		// Cobra has no type for this error, so it is recognized by making it again.
		if missing := ran.ValidateRequiredFlags(); missing != nil && missing.Error() == err.Error() {
			err = fmt.Errorf("%w; %s", err, howToCall(ran))
		}
		text := terminal.ErrorText(clusterclient.Explain(err, clusterclient.Tool))
		cmd.PrintErrln("redoubt:", completeAdvice(ran, text)+packageFileHint(ran, err, packageFile))
		return failureStatus(ran, err)
	}
	return 0
}

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "redoubt",
		Short: "Redis, but it never loses a write",
		Long: `Redis, but it never loses a write.

Messages name pages of the manual, such as docs/operate/DISASTER.md. The packages install those in /usr/share/redoubt.`,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
		Example: `  redoubt dev
  redoubt server
  redoubt cluster status --addr 10.0.0.1`,
	}
	cmd.PersistentPreRunE = applyConnectionDefaults
	setHelp(cmd)
	for _, more := range taggedCommands {
		cmd.AddCommand(more())
	}
	return withSubcommands(cmd, serverCommand(), proxyCommand(), devCommand(), clusterCommand(), topCommand(), resetAdminCommand(), importCommand(),
		exportCommand(), backupCommand(), restoreCommand(), archiveCommand(), feedCommand(), certCommand(), inspectCommand(),
		diffCommand(), usageCommand(), revertCommand(), initCommand(), applyCommand(), rotateCommand(), rebuildCommand(),
		installCommand(), versionCommand())
}

// taggedCommands holds the commands that are enabled by build tags.
var taggedCommands []func() *cobra.Command
