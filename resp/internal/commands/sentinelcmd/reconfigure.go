package sentinelcmd

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// parseReconfig recognizes the transaction with which a Redis Sentinel reconfigures an instance: SLAVEOF, CONFIG
// REWRITE and CLIENT KILL. An operator would send SLAVEOF alone.
func parseReconfig(queue []transaction.Call) (slaveOf [][]byte, ok bool) {
	has := func(names ...string) func(q transaction.Call) bool {
		return func(q transaction.Call) bool { return slices.Contains(names, q.Spec.Name) }
	}
	i := slices.IndexFunc(queue, has("slaveof", "replicaof"))
	if i < 0 || !slices.ContainsFunc(queue, has("config|rewrite")) || !slices.ContainsFunc(queue, has("client|kill")) {
		return nil, false
	}
	return queue[i].Args, true
}

// AnswerReconfig acknowledges such a transaction without executing it, and returns false for any other. Raft chooses
// the leader, so a Sentinel must not move leadership, kill clients or start an import. A running import does follow its
// source to the new address. SLAVEOF NO ONE outside an import is executed, because it results from an operator's
// SENTINEL FAILOVER.
func (e Env) AnswerReconfig(w *wire.Writer, queue []transaction.Call) bool {
	args, ok := parseReconfig(queue)
	b := e.Backend
	promotes := ok && command.IsWord(args[1], "no") && command.IsWord(args[2], "one")
	if !ok || promotes && !b.Importing() {
		return false
	}
	port, valid := command.ParseInt(args[2])
	if valid && port > 0 && port <= commands.PortMax && b.Importing() {
		b.SourcePromoted(string(args[1]), int(port))
	}
	// Sentinels repeat it every ten seconds.
	if to := commands.Clip(args[1]) + " " + commands.Clip(args[2]); e.Peers.NoteSlaveOf(to) {
		e.Log.Info("ignoring SLAVEOF from a Redis Sentinel", "to", to)
	}
	w.Array(len(queue))
	for _, q := range queue {
		if q.Spec.Name == "client|kill" {
			w.Int(0)
		} else {
			w.Simple("OK")
		}
	}
	return true
}
