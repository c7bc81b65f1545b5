package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/passworduse"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func aclCommand(a *clusterclient.Admin) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "acl setuser|deluser USER [RULE...]",
		Short: "Change or delete a user on all shards",
		Long: `Run ACL SETUSER or ACL DELUSER on every shard. Sent to a node, these commands miss a shard whose users differ from
the others', as they may after an upgrade. Nothing is changed while a shard is down.
Put -- after the flags if a rule begins with a minus.`,
		Example: `  redoubt cluster acl setuser default '>new-horse'
  redoubt cluster acl setuser app -- -flushall
  redoubt cluster acl deluser app`,
		Args: someArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if verb := strings.ToLower(args[0]); len(args) < 2 || verb != "setuser" && verb != "deluser" {
				return errors.New("acl: give setuser or deluser, and the name of a user")
			}
			if err := shardadmin.ChangeUsers(cmd.Context(), a, args); err != nil {
				return fmt.Errorf("acl: %w", err)
			}
			return report(cmd, "acl", "", "the whole cluster has the change")
		},
	}
	cmd.AddCommand(passwordsCommand(a))
	return cmd
}

func passwordsCommand(a *clusterclient.Admin) *cobra.Command {
	var hash string
	var quiet, patience time.Duration
	cmd := &cobra.Command{
		Use:   "passwords [USER]",
		Short: "Show who has last used each password, or wait until nobody uses one",
		Long: `Show when and from which hosts each password was last used, on all nodes and shards. A connection that is open
counts as use, but those of this command do not. A password is named by the first digits of its SHA-256 hash.
A node's record begins when it starts. The output says how far back each goes, and names the nodes that gave none.

With --until-unused, the command succeeds once the records of all nodes show no use of that password for the time of
--unused-for. Otherwise it fails after --patience, and names who still uses the password.`,
		Example: `  redoubt cluster acl passwords
  redoubt cluster acl passwords app --until-unused 2bb80d537b1d --unused-for 5m --patience 1h`,
		Args: optionalArg,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			passworduse.Observe(a) // The choice of a node logs in too.
			return cmd.Parent().Parent().PersistentPreRunE(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			user := strings.Join(args, "")
			if cmd.Flags().Changed("until-unused") {
				ui := terminal.New(cmd.InOrStdin(), cmd.ErrOrStderr(), cmd.ErrOrStderr())
				if err := passworduse.AwaitUnused(cmd.Context(), ui, a, user, hash, quiet, patience); err != nil {
					return fmt.Errorf("acl passwords: %w", err)
				}
				return report(cmd, "acl passwords", "", "no node has seen the password in use for %s", quiet.String())
			}
			if cmd.Flags().Changed("unused-for") || cmd.Flags().Changed("patience") {
				return errors.New("acl passwords: --unused-for and --patience need --until-unused")
			}
			survey, err := passworduse.Take(cmd.Context(), a, user)
			if err != nil {
				return fmt.Errorf("acl passwords: %w", err)
			}
			return show(cmd, survey, survey.Print)
		},
	}
	cmd.Flags().StringVar(&hash, "until-unused", "", "wait until nobody uses the password of USER whose SHA-256 begins with `HASH`")
	cmd.Flags().DurationVar(&quiet, "unused-for", time.Minute, "how long the password must not have been used")
	cmd.Flags().DurationVar(&patience, "patience", 10*time.Minute, "how long to wait for that; 0 looks only once")
	return cmd
}
