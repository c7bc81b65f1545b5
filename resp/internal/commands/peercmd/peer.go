// Package peercmd is REDOUBT PEER, with which another node proves the cluster's secret (docs/adr/0087). It needs no
// login, and is none: a proof is good for its one message, and leaves the connection's rights as they were.
package peercmd

import (
	"context"
	"errors"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session  *session.Session
	Verifier Verifier
	// DelayFailure is that of users.Registry, so that wrong proofs and wrong passwords count together.
	DelayFailure func(*session.Session)
	// Challenge belongs to the connection. It is empty unless a challenge awaits its proof.
	Challenge *string
}

// Verifier is the part of resp.Backend that answers other nodes which prove the cluster's secret at the client port.
type Verifier interface {
	// MayBeCalled reports whether other machines may have no other way to this node.
	MayBeCalled() bool
	// Challenge returns a text that it has never returned before.
	Challenge(nonce string) string
	// AnswerProof acts on a message, or does nothing and returns ErrNoProof. The caller must pass only a challenge that
	// Challenge has returned, and each only once.
	AnswerProof(ctx context.Context, challenge, message, proof string) (answer string, err error)
}

// ErrNoProof refuses a caller that has not proved the cluster's secret.
var ErrNoProof = errors.New("the proof does not match the challenge and masterauth")

const flags = commands.Unscripted | command.NoAuth | command.NoMulti | command.SkipMonitor | command.SkipSlowlog

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Extends: "redoubt",
	Subs: []commands.Entry[Env]{
		commands.New("cluster", "redoubt|peer (CHALLENGE nonce | PROVE message proof)", -4, flags, "1.1.0", Env.peer,
			"Lets another node prove the cluster's secret."),
	},
}}

func (e Env) peer(w *wire.Writer, args [][]byte) {
	switch {
	case len(args) == 4 && command.IsWord(args[2], "challenge"):
		*e.Challenge = e.Verifier.Challenge(string(args[3]))
		w.BulkString(*e.Challenge)
	case len(args) == 5 && command.IsWord(args[2], "prove"):
		e.prove(w, string(args[3]), string(args[4]))
	default:
		w.Error(command.ErrSyntax)
	}
}

func (e Env) prove(w *wire.Writer, message, proof string) {
	ctx, cancel := context.WithTimeout(e.Session.Ctx, commands.AdminTimeout)
	defer cancel()
	answer, err := "", ErrNoProof
	if challenge := *e.Challenge; challenge != "" {
		*e.Challenge = ""
		answer, err = e.Verifier.AnswerProof(ctx, challenge, message, proof)
	}
	if errors.Is(err, ErrNoProof) {
		e.DelayFailure(e.Session)
		w.Error("WRONGPASS " + err.Error())
		return
	}
	commands.ReplyBulk(w, []byte(answer), err)
}
