// Package peercmd is REDOUBT PEER, with which another node proves the cluster's secret (docs/adr/0087). It needs no
// login, and is none: a proof is good for its one message or call, and leaves the connection's rights as they were.
package peercmd

import (
	"context"
	"errors"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session  *session.Session
	Verifier Verifier
	// FailLogin records and delays a wrong proof, so that wrong proofs and wrong passwords count together.
	FailLogin func()
	// RunForNode runs a command for a proven node, or refuses a command that nodes do not send. It is nil in ServeDenied.
	RunForNode func(w *wire.Writer, args [][]byte)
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
	// CheckCall returns nil if a proof vouches for the words of a call, and otherwise ErrNoProof or ErrNoSecret. The
	// rules for the challenge are those of AnswerProof.
	CheckCall(challenge, proof string, words []string) error
}

var (
	// ErrNoProof refuses a caller that has not proved the cluster's secret.
	ErrNoProof = errors.New("the proof does not match the challenge and masterauth")
	// ErrNoSecret tells a caller to log in instead. No secret was guessed at, so this is no failed login.
	ErrNoSecret = errors.New("this node takes no proof of masterauth")
)

const flags = commands.Unscripted | command.NoAuth | command.NoMulti | command.SkipMonitor | command.SkipSlowlog

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Extends: "redoubt",
	Subs: []commands.Entry[Env]{
		commands.New("cluster", "redoubt|peer (CHALLENGE nonce | PROVE message proof | CALL proof arg...)", -4, flags,
			"1.1.0", Env.peer, "Lets another node prove the cluster's secret."),
	},
}}

func (e Env) peer(w *wire.Writer, args [][]byte) {
	switch {
	case len(args) == 4 && command.IsWord(args[2], "challenge"):
		*e.Challenge = e.Verifier.Challenge(string(args[3]))
		w.BulkString(*e.Challenge)
	case len(args) == 5 && command.IsWord(args[2], "prove"):
		e.prove(w, string(args[3]), string(args[4]))
	case len(args) >= 5 && command.IsWord(args[2], "call") && e.RunForNode != nil:
		e.call(w, string(args[3]), args[4:])
	default:
		w.Error(command.ErrSyntax)
	}
}

func (e Env) prove(w *wire.Writer, message, proof string) {
	ctx, cancel := context.WithTimeout(e.Session.Ctx, commands.AdminTimeout)
	defer cancel()
	answer, err := "", ErrNoProof
	if challenge := e.takeChallenge(); challenge != "" {
		answer, err = e.Verifier.AnswerProof(ctx, challenge, message, proof)
	}
	if errors.Is(err, ErrNoProof) {
		e.refuse(w)
		return
	}
	commands.ReplyBulk(w, []byte(answer), err)
}

// call runs a subcommand of REDOUBT.
func (e Env) call(w *wire.Writer, proof string, words [][]byte) {
	err := ErrNoProof
	if challenge := e.takeChallenge(); challenge != "" {
		err = e.Verifier.CheckCall(challenge, proof, commands.Strings(words))
	}
	switch {
	case err == nil:
		e.RunForNode(w, slices.Concat([][]byte{[]byte("redoubt")}, words))
	case errors.Is(err, ErrNoSecret):
		w.Error("NOAUTH " + err.Error())
	default:
		e.refuse(w)
	}
}

// takeChallenge returns the connection's challenge, and leaves none for a second attempt.
func (e Env) takeChallenge() (challenge string) {
	challenge, *e.Challenge = *e.Challenge, ""
	return challenge
}

func (e Env) refuse(w *wire.Writer) {
	e.FailLogin()
	w.Error("WRONGPASS " + ErrNoProof.Error())
}
