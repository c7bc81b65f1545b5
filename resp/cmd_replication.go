package resp

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/resp/info"
)

// Redis's replication commands map onto Raft: the leader is the master, and a promotion is a leadership transfer.
var replicationCommands = []entry{
	serverEntry("role", 1, unscripted|command.Fast, "2.8.12", roleCommand,
		"Returns the replication role.").withCategories("admin", "dangerous"),
	serverEntry("replicaof args(host-port(host port) | no-one(NO ONE))",
		3, command.Admin|command.NoScript|command.Stale|command.NoAsyncLoading, "5.0.0", replicaOf,
		"Joins a cluster, transfers leadership, or imports from a Redis server."),
	serverEntry("slaveof args(host-port(host port) | no-one(NO ONE))",
		3, command.Admin|command.NoScript|command.Stale|command.NoAsyncLoading, "1.0.0", replicaOf,
		"Joins a cluster, transfers leadership, or imports from a Redis server.").
		replaced("5.0.0", "`REPLICAOF`"),
	serverEntry("failover [TO target(host port [FORCE])] [ABORT] [TIMEOUT milliseconds]",
		-1, command.Admin|command.NoScript|command.Stale, "6.2.0", failover,
		"Transfers leadership to another node."),
	newEntry("generic", "wait numreplicas timeout:integer", 3, command.NoScript, "3.0.0", wait,
		"Waits until followers have the connection's writes, and counts them.").withCategories("connection").
		withTips("request_policy:all_shards", "response_policy:agg_min"),
	newEntry("generic", "waitaof numlocal:integer numreplicas timeout:integer", 4, command.NoScript, "7.2.0", waitAOF,
		"Waits until the connection's writes are on disks, and counts them.").withCategories("connection").
		withTips("request_policy:all_shards", "response_policy:agg_min"),
}

func roleCommand(c *conn, _ [][]byte) {
	if c.Sentinel {
		sentinelRole(c)
		return
	}
	v := c.srv.roles.Role()
	c.SawLeader = c.SawLeader || v.Master
	v.WriteReply(c.w)
}

const (
	portMax = 65535
	// acquireLeadershipRetry is the pause between attempts to become leader, for example during an election.
	takeoverRetry = 250 * time.Millisecond
	// opTransfer is the operation of Backend.Admin that transfers leadership.
	opTransfer = "transfer-leader"
)

// replicaOf handles REPLICAOF and SLAVEOF. NO ONE makes this node the leader, and a member's address makes that member
// the leader. A node without a cluster joins the one at the address. On the leader, the address of an external Redis
// starts an import, which NO ONE ends.
func replicaOf(c *conn, args [][]byte) {
	s := c.srv
	if s.failoverPhase() != noFailover {
		c.w.Error("ERR REPLICAOF not allowed while failing over.")
		return
	}
	if command.IsWord(args[1], "no") && command.IsWord(args[2], "one") {
		if c.endImport() {
			return
		}
		c.replyDone("ERR leadership could not be moved to this node: ", s.acquireLeadership(c.Ctx))
		return
	}
	port, ok := c.parseMasterPort(args[2])
	if !ok {
		return
	}
	// Joining dials the other node and waits for the cluster, under the backend's own limit.
	ctx, cancel := context.WithTimeout(c.Ctx, adminTimeout)
	defer cancel()
	addr, member := s.roles.NodeAddr(ctx, string(args[1]), port)
	switch n := s.backend.NodeInfo(); {
	case n.State == info.StateJoining:
		c.replyDone("ERR could not join the cluster of "+addr+": ", s.joinAt(ctx, n, addr))
	case n.State == info.StateRemoved:
		c.w.Error("ERR this node was removed from its cluster; empty its data directory and start it again before it joins one")
	case !s.backend.Leading() && member && addr == s.backend.LeaderAddr():
		c.w.Simple("OK Already connected to specified master")
	case !member && s.backend.Sharded():
		c.w.Error("ERR " + addr + " is not a member of this shard; use 'redoubt import' to import from a Redis server into all shards")
	case !member:
		c.startImport(ctx, ImportSource{Host: string(args[1]), Port: port, TLS: s.cfg.Bool("import-tls")}, false)
	default:
		c.replyDone("ERR leadership could not be moved to "+addr+": ", s.makeMaster(c.Ctx, n, addr))
	}
}

// parseMasterPort parses a port. If it returns false, it has replied with an error.
func (c *conn) parseMasterPort(arg []byte) (int, bool) {
	port, ok := command.ParseInt(arg)
	if ok = ok && port >= 0 && port <= portMax; !ok {
		c.w.Error("ERR Invalid master port")
	}
	return int(port), ok
}

var errJoinSelf = errors.New("that is this node itself; name a member of the cluster")

func (s *Server) joinAt(ctx context.Context, n info.Node, addr string) error {
	if addr == n.RespAddr {
		return errJoinSelf
	}
	return s.backend.JoinCluster(ctx, addr)
}

// acquireLeadership makes this node the leader. It retries for handover-timeout-ms, because the old leader may just
// have died and a transfer needs a new one.
func (s *Server) acquireLeadership(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Duration("handover-timeout-ms"))
	defer cancel()
	var last error
	for {
		err := s.backend.AcquireLeadership(ctx)
		switch {
		case err == nil:
			return nil
		case last == nil || ctx.Err() == nil:
			last = err // An attempt that timed out says less than the one before.
		}
		if !tick.Sleep(ctx, takeoverRetry) {
			return last
		}
	}
}

// makeMaster transfers leadership to the member at a RESP address.
func (s *Server) makeMaster(ctx context.Context, n info.Node, addr string) error {
	if addr == n.RespAddr {
		return s.acquireLeadership(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Duration("handover-timeout-ms"))
	defer cancel()
	if s.backend.Leading() {
		return s.backend.TransferLeadershipTo(ctx, addr)
	}
	id, err := s.roles.MemberID(addr)
	if err != nil {
		return err
	}
	return s.backend.Admin(ctx, opTransfer, []string{id})
}
