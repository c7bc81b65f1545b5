package main

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func serverCommand() *cobra.Command {
	var file string
	var check bool
	cmd := &cobra.Command{
		Use:   "server [FILE]",
		Short: "Run one node",
		Long: `Run one node. Without any settings it serves local clients as a single-node cluster that others can
join.

Settings come from a file in redis.conf syntax (FILE or --config) and from flags of the same names, which take
precedence. In a cluster of several machines, start the first node with --bootstrap and the others with --join
and the client address of any member. Or let "redoubt init" write the files of all nodes.`,
		Example: `  redoubt server
  redoubt server --port 6380 --raft-addr 127.0.0.1:7380 --dir data2 --join 127.0.0.1:6379
  redoubt server --config /etc/redoubt/redoubt.conf`,
		Args: argAsFlag("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			server.RelaxTimers() // This may re-exec, so it comes first: the configuration could be a pipe.
			cfg, warnings, err := server.LoadConfig(cmd.Flags(), file)
			if err == nil && cfg.String("requirepass") == "" && !check {
				warnOfClientPassword(cmd)
			}
			if check {
				return printCheck(cmd.OutOrStdout(), warnings, checkStart(newUI(cmd), cfg, err))
			}
			if err != nil {
				return err
			}
			return server.Run(cfg, warnings, version)
		},
	}
	cmd.Flags().StringVar(&file, "config", "", "file in redis.conf syntax")
	cmd.Flags().BoolVar(&check, "check-config", false, "make the checks of a start and report ignored settings, then exit")
	config.BindFlags(cmd.Flags())
	return cmd
}

// warnOfClientPassword speaks up if the environment has a password for the tools, which a node does not take.
func warnOfClientPassword(cmd *cobra.Command) {
	if password, _ := findPassword(""); password != "" {
		newUI(cmd).Warnf("the password in the environment is for the commands that connect to a node. This node runs " +
			"without a password unless it has users: set requirepass, REDOUBT_REQUIREPASS or REDOUBT_REQUIREPASS_FILE")
	}
}

// checkStart prints the warnings of a start, and returns its errors together with those warnings that fail a check.
// loadError is that of server.LoadConfig.
func checkStart(ui *terminal.UI, cfg *config.Config, loadError error) error {
	cautions, err := []string(nil), loadError
	if err == nil {
		cautions, err = server.Check(cfg)
		err = errors.Join(cfg.CheckCache(), err)
	}
	doubts := cfg.CacheDoubts()
	for _, text := range append(server.Cautions(cfg), cautions...) {
		if !slices.Contains(doubts, text) {
			ui.Warnf("%s", text)
		}
	}
	return err
}

// printCheck prints the warnings for --check-config and passes the error on.
func printCheck(out io.Writer, warnings []config.Warning, err error) error {
	for _, w := range warnings {
		if err := terminal.PrintText(out, "%s\n", w.String()); err != nil {
			return err
		}
	}
	if err == nil {
		_, err = fmt.Fprintln(out, "nothing is wrong with the configuration")
	}
	return err
}

func resetAdminCommand() *cobra.Command {
	name := "admin"
	cmd := &cobra.Command{
		Use:   "reset-admin DIR",
		Short: "Create an administrator when none can log in",
		Long: `Create a user with all permissions and print its new password. Use this when no administrator can log
in. Run it on any node's machine, as root or as the node's user, with that node's data directory as DIR. It
needs no password, and the node keeps serving. The user is created on all nodes. An existing user of that name
loses its old passwords.`,
		Example: "  sudo redoubt reset-admin /var/lib/redoubt",
		Args:    oneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := server.RequestAdmin(args[0], name)
			if err != nil {
				return fmt.Errorf("reset-admin: %w", err)
			}
			if err := terminal.PrintText(cmd.OutOrStdout(), "user %s\npassword %s\n", name, password); err != nil {
				return err
			}
			return server.AwaitAdmin(cmd.Context(), args[0])
		},
	}
	cmd.Flags().StringVar(&name, "name", name, "`name` of the user")
	return cmd
}
