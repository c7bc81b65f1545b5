package resp

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/transaction"
	"github.com/redoubtdb/redoubt/resp/sentinel"
	"github.com/redoubtdb/redoubt/resp/topology"
)

// Real Redis Sentinels may monitor this cluster on behalf of existing applications. A Sentinel adopts the master that a
// peer announces with a newer epoch, so the leader announces itself on their hello channel. It does so only for masters
// that are members of this cluster.

// helloPause is the minimum interval between this node's hello messages.
const helloPause = 100 * time.Millisecond

// announceLoop points external Sentinels at this node while it leads. It runs until the server closes.
func (s *Server) announceLoop() {
	select {
	case <-s.sentinelPeers.Seen:
	case <-s.ctx.Done():
	}
	for s.sleep(leaderPollPeriod) {
		if !s.backend.Leading() || s.backend.Importing() {
			continue
		}
		host, port := topology.SplitAddr(s.roles.OwnAddr())
		for name, m := range s.sentinelPeers.Outdated(host, strconv.Itoa(port)) {
			s.announceLeader(name, m, host, port)
		}
	}
}

func (s *Server) announceLeader(name string, m sentinel.Master, host string, port int) {
	ctx, cancel := context.WithTimeout(s.ctx, s.cfg.Duration("write-timeout-ms"))
	defer cancel()
	ip := numericHost(ctx, host)
	if net.ParseIP(m.Host) != nil {
		host = ip // A Sentinel that uses IP addresses does not resolve names.
	}
	if m.Host == host && m.Port == strconv.Itoa(port) || !s.hasMember(ctx, m) {
		s.sentinelPeers.Settle(name, m)
		return
	}
	h := sentinel.Hello{
		IP: ip, Port: strconv.Itoa(port), ID: topology.NodeID(s.backend.NodeInfo().ID), Epoch: m.Epoch + 1,
		Name: name, MasterHost: host, MasterPort: strconv.Itoa(port), MasterEpoch: m.Epoch + 1,
	}
	p := command.NewProposal(command.Discard)
	p.AddCall(0, [][]byte{[]byte("PUBLISH"), []byte(sentinel.HelloChannel), []byte(h.String())})
	s.backend.Relay(ctx, p)
	<-p.Done
	if p.Outcome == command.Applied {
		s.log.Info("announced the leader to Redis Sentinels", "master", name, "was", net.JoinHostPort(m.Host, m.Port), "is", net.JoinHostPort(host, h.MasterPort))
	}
	s.sleep(helloPause)
}

// numericHost resolves a host name to an IP address. It returns the name if that fails.
func numericHost(ctx context.Context, host string) string {
	if net.ParseIP(host) != nil {
		return host
	}
	if ips, err := net.DefaultResolver.LookupHost(ctx, host); err == nil && len(ips) > 0 {
		return ips[0]
	}
	return host
}

// hasMember reports whether the master that Sentinels monitor is a member of this cluster.
func (s *Server) hasMember(ctx context.Context, m sentinel.Master) bool {
	if s.backend.Member(net.JoinHostPort(m.Host, m.Port)) {
		return true
	}
	return slices.ContainsFunc(s.roles.Topology().Nodes, func(n topology.Node) bool {
		return strconv.Itoa(n.Port) == m.Port && numericHost(ctx, n.Host) == m.Host
	})
}

// parseSentinelReconfig recognizes the transaction with which a Redis Sentinel reconfigures an instance: SLAVEOF,
// CONFIG REWRITE and CLIENT KILL. An operator would send SLAVEOF alone.
func parseSentinelReconfig(queue []transaction.Call) (slaveOf [][]byte, ok bool) {
	has := func(names ...string) func(q transaction.Call) bool {
		return func(q transaction.Call) bool { return slices.Contains(names, q.Spec.Name) }
	}
	i := slices.IndexFunc(queue, has("slaveof", "replicaof"))
	if i < 0 || !slices.ContainsFunc(queue, has("config|rewrite")) || !slices.ContainsFunc(queue, has("client|kill")) {
		return nil, false
	}
	return queue[i].Args, true
}

// answerSentinel acknowledges such a transaction without executing it, and returns false for any other. Raft chooses
// the leader, so a Sentinel must not move leadership, kill clients or start an import. A running import does follow its
// source to the new address. SLAVEOF NO ONE outside an import is executed, because it results from an operator's
// SENTINEL FAILOVER.
func (c *conn) answerSentinel(queue []transaction.Call) bool {
	args, ok := parseSentinelReconfig(queue)
	b := c.srv.backend
	promotes := ok && command.IsWord(args[1], "no") && command.IsWord(args[2], "one")
	if !ok || promotes && !b.Importing() {
		return false
	}
	port, valid := command.ParseInt(args[2])
	if valid && port > 0 && port <= portMax && b.Importing() {
		b.SourcePromoted(string(args[1]), int(port))
	}
	// Sentinels repeat it every ten seconds.
	if to := clipText(args[1]) + " " + clipText(args[2]); c.srv.sentinelPeers.NoteSlaveOf(to) {
		c.srv.log.Info("ignoring SLAVEOF from a Redis Sentinel", "to", to)
	}
	c.w.Array(len(queue))
	for _, q := range queue {
		if q.Spec.Name == "client|kill" {
			c.w.Int(0)
		} else {
			c.w.Simple("OK")
		}
	}
	return true
}
