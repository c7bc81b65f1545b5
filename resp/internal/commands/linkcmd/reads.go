package linkcmd

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// These subcommands are for a proxy that confirms reads in the leader's place (docs/adr/0085).

// proxyReads are the commands that follow a READ.
type proxyReads struct {
	digest uint64
	left   uint64
}

// ReadQuorum returns the digest of the link.ReadQuorum with which the proxy confirms all of the connection's pending
// reads, or 0 if that is up to the node.
func (b *Batch) ReadQuorum() uint64 { return b.reads.digest }

// Cover must be told of each command before it runs or joins others. One that READ does not cover leaves all pending
// reads to the node.
func (b *Batch) Cover(repeatable bool) {
	if b.reads.left == 0 || !repeatable {
		b.reads = proxyReads{}
	}
}

func (e Env) read(w *wire.Writer, args [][]byte) {
	reads := proxyReads{digest: positive(args[3]), left: positive(args[4])}
	if reads.digest == 0 || reads.left == 0 || reads.left > link.CommandsMax {
		e.fail(w, args, command.ErrNotInteger)
		return
	}
	e.Batch.reads = reads
	w.Simple("OK")
}

func (e Env) term(w *wire.Writer) {
	commands.ReplyJSON(w, e.Backend.QuorumMember().Term())
}

// readQuorum returns nil unless the proxy should confirm reads. It may repeat them, which would double keymiss events.
func (e Env) readQuorum() *link.ReadQuorum {
	if e.Batch.proxied { // Each new client's connection sends INFO too, only to learn whether it needs a login.
		return nil
	}
	if e.Config.String("read-consistency") != "linearizable" || e.Keyspace.TellsOfMisses() {
		return nil
	}
	return e.Backend.QuorumMember().ReadQuorum()
}

// shortWay returns nil while somebody listens to the leader's reads, who would miss those that a follower serves.
func (e Env) shortWay() *link.ShortWay {
	if e.Batch.proxied || e.Keyspace.TellsOfMisses() || e.Events.HasMonitors() {
		return nil
	}
	return e.Backend.QuorumMember().ShortWay()
}
