package resp

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// All cluster operations are subcommands of REDOUBT, so that any Redis client can run them.
var adminCommands = []entry{{
	Spec: containerSpec("cluster", "redoubt", "0.1.0", "Operates the cluster."),
	subs: append([]entry{
		newEntry("cluster", "redoubt|admin operation [arg...]", -3, adminAnyTime|command.NoMulti, "0.1.0", admin,
			"Changes the membership or the leader. Any node forwards it to the leader.").
			withComplexity("O(N) for N nodes"),
		newEntry("cluster", "redoubt|status [DETAIL]", -2, adminAnyTime|command.SkipSlowlog, "0.1.0", clusterStatus,
			"Returns the state of all nodes as JSON; DETAIL adds their workload.").
			withComplexity("O(N) for N nodes"),
		newEntry("cluster", "redoubt|shards (STATUS | USAGE | CLIENTS | ADMIN request)",
			-3, adminAnyTime|command.NoMulti|command.SkipSlowlog, "0.1.0", shardsCommand,
			"Describes the shards, the sizes of this shard's slots or their use by clients as JSON, or changes the shards.").
			withComplexity("O(N) for N shards or slots"),
		newEntry("cluster", "redoubt|digest", 2, command.Admin|command.NoScript, "0.1.0", digest,
			"Returns a fingerprint of the applied state and its log index.").
			withComplexity("O(N) for N keys"),
		newEntry("cluster", "redoubt|import (host port [AUTH password | AUTH2 username password] [TLS] [REPLACE] "+
			"[SKIP-UNSUPPORTED] | ABORT)",
			-3, adminAnyTime|command.NoMulti|command.SkipSlowlog, "0.1.0", importCommand,
			"Starts or aborts an import from a Redis server.").
			withComplexity("O(N) for N keys, in the background"),
		newEntry("cluster", "redoubt|consistency mode[LINEARIZABLE | LEASE | STALE | DEFAULT]",
			-2, unscripted|command.Fast, "0.1.0", consistency,
			"Reads or sets the read consistency of this connection: linearizable, lease, stale or default."),
	}, backupCommands...),
}}

// digest replies with the applied index and a fingerprint, which is equal on all nodes at that index.
func digest(c *conn, _ [][]byte) {
	index, sum := c.srv.backend.Digest()
	c.w.Array(2)
	c.w.Int(int64(index))
	c.w.BulkString(sum)
}

// consistency overrides the setting read-consistency for one connection; RESET and "default" end that.
func consistency(c *conn, args [][]byte) {
	if len(args) == 2 {
		c.w.BulkString(c.srv.reads.Consistency(&c.Session))
		return
	}
	mode := strings.ToLower(string(args[2]))
	switch {
	case len(args) > 3:
		c.w.Error(command.ErrSyntax)
		return
	case mode == "default":
		mode = ""
	case mode != "linearizable" && mode != "lease" && mode != "stale":
		c.w.Error("ERR read consistency must be linearizable, lease, stale or default")
		return
	}
	c.Consistency = mode
	c.w.Simple("OK")
}

const (
	adminTimeout  = 15 * time.Second
	statusTimeout = 2 * time.Second
)

func admin(c *conn, args [][]byte) {
	ctx, cancel := context.WithTimeout(c.Ctx, adminTimeout)
	defer cancel()
	if len(args) == 4 && string(args[2]) == "remove" && !c.mayRemove(ctx, args) {
		c.w.Error("NOPERM without +redoubt|admin this user can remove only a member that does not answer")
		return
	}
	c.replyDone("ERR ", c.srv.backend.Admin(ctx, string(args[2]), stringsOf(args[3:])))
}

// clusterStatus is REDOUBT STATUS [DETAIL].
func clusterStatus(c *conn, args [][]byte) {
	detail := len(args) == 3 && command.IsWord(args[2], "detail")
	if len(args) > 2 && !detail {
		c.w.Error(command.ErrSyntax)
		return
	}
	ctx, cancel := context.WithTimeout(c.Ctx, statusTimeout)
	defer cancel()
	c.replyBulk(c.srv.backend.ClusterStatus(ctx, detail))
}

// mayRemove reports whether the user may remove a member. A node removes only its former self, when it rejoins with new
// data, and that no longer answers.
func (c *conn) mayRemove(ctx context.Context, args [][]byte) bool {
	if c.Rights == nil || c.Rights.Check(c.srv.table.Lookup(args), args).Reason == acl.Allowed {
		return true
	}
	type member struct{ ID, State string }
	var st struct{ Members []member }
	text, err := c.srv.backend.ClusterStatus(ctx, false)
	return err == nil && json.Unmarshal(text, &st) == nil && slices.Contains(st.Members, member{string(args[3]), "unreachable"})
}
