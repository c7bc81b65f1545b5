package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
)

func aclCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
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
}
