package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// What commands need of the node that they take from a list of addresses.
var (
	forFirstNode   = clusterclient.Purpose{FirstNode: true}
	forRepair      = clusterclient.Purpose{FirstNode: true, Changes: true}
	forLook        = clusterclient.Purpose{NoWait: true}
	forRead        = clusterclient.Purpose{}
	forChange      = clusterclient.Purpose{Changes: true, NeedsFinal: true}
	forShardChange = clusterclient.Purpose{Changes: true, OneShard: true}
)

// purposes has every command with --addr.
var purposes = map[string]clusterclient.Purpose{
	// These speak of one node, or make their own checks of which cluster it is in.
	"cluster status":  {FirstNode: true, Surveys: true},
	"cluster recover": forFirstNode, "cluster abandon": forFirstNode,
	"cluster join": forFirstNode, "cluster snapshot": forFirstNode,

	"cluster discard": forRepair, "cluster retry-entry": forRepair,
	// The leader does this, but a cluster that is parked may have none.
	"cluster void-entry": {Changes: true, OneShard: true, NoWait: true},

	// These are of use without a leader too.
	"top": forLook, "cluster shards": forLook, "cluster config get": forLook, "feed tail": forLook,
	"archive status": forLook, "archive search": forLook, "archive history": forLook, "archive serve": forLook,
	"archive verify": forLook, "cluster acl passwords": forLook,

	"backup": forRead, "export": forRead, "usage": forRead, "archive drill": forRead,
	"cluster check": {OneCluster: true},

	"cluster remove": forShardChange, "cluster promote": forShardChange, "cluster demote": forShardChange,
	"cluster transfer-leader": forShardChange, "cluster drain": forShardChange, "cluster undrain": forShardChange,

	"import": forChange, "restore": forChange, "revert": forChange, "archive base": forChange,
	"cluster roll": forChange, "cluster switch-zone": forChange, "cluster acl": forChange, "cluster config set": forChange,
	"cluster add-shard": forChange, "cluster remove-shard": forChange, "cluster retire-shards": forChange,
	"cluster rebalance": forChange, "cluster move-slots": forChange, "cluster cancel-migration": forChange,
	"cluster fence-shard": forChange, "cluster unfence-shard": forChange, "cluster unshard": forChange,
	"cluster copy-users-and-functions": forChange, "cluster correct-time": forChange,
}

func purposeKey(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// purposeOf returns a command's entry in purposes, as its flags and arguments alter it.
func purposeOf(cmd *cobra.Command, args []string) clusterclient.Purpose {
	isSet := func(name string) bool { return cmd.Flag(name) != nil && cmd.Flag(name).Value.String() == "true" }
	key := purposeKey(cmd)
	p := purposes[key]
	p.OneShard = p.OneShard || isSet("this-shard")
	p.OneCluster = p.OneCluster || isSet("require-leader")
	switch key {
	case "backup", "export":
		p.OneCluster = !isSet("lose-recent-writes")
	case "cluster drain", "cluster undrain":
		p.FirstNode = len(args) == 0 // The node at --addr is then the one to drain.
	case "cluster check":
		p.NoWait = cmd.Flags().Changed("patience") // It chooses again until its own patience ends.
	case "cluster config set":
		p.NoWait = isSet("force")
		p.NeedsFinal = !slices.Contains(args, "auto-finalize-upgrade")
	case "cluster add-shard":
		p.Joining = args
	}
	return p
}
