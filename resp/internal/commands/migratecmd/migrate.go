// Package migratecmd is MIGRATE, which moves keys to another server with DUMP and RESTORE. Unlike Redis, the cluster
// keeps serving meanwhile, so a key is deleted only if the target has accepted it and it has not changed since it was
// read.
package migratecmd

import (
	"cmp"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/limits/pause"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	Client  Client
	Backend Backend
	Router  interface{ IsRoutingError(text string) bool }
	Table   *command.Table
	Pauses  *pause.State
}

// Client reads and writes on behalf of the caller.
type Client interface {
	// ConfirmAndView confirms a read at the client's consistency level, and runs view until it returns true.
	ConfirmAndView(view func(command.ReadOptions) bool) error
	Propose(p *command.Proposal)
	// Failure returns the error reply of the client's port for a read or a proposal that has failed.
	Failure(text string) string
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	commands.Viewer
	Watch(db int, keys [][]byte) []command.Watch
	WatchGroups(watches []command.Watch)
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{Spec: command.Spec{
	Syntax: `migrate host port key_or_empty_string(key | empty_string("")) destination-db timeout:integer ` +
		`[COPY]@3.0.0 [REPLACE]@3.0.0 authentication[[AUTH password]@4.0.7 | [AUTH2 username password]@6.0.0] ` +
		`[KEYS key...]@3.0.6`,
	Arity: -6, Flags: command.Write | command.MovableKeys, Group: "generic", Since: "2.6.0",
	Effect:     effect.Operation,
	Categories: []string{"dangerous"},
	Keys: []command.KeySpec{
		{Flags: KeyFlags, Index: 3, Step: 1},
		{Flags: KeyFlags | command.Incomplete, Keyword: "KEYS", StartFrom: -2, Last: -1, Step: 1},
	},
	KeysFunc: findKeys, Tips: []string{commands.Nondeterministic},
	Summary: "Moves keys to another server.", Complexity: "As DUMP and DEL here, and RESTORE there, for each key",
}, Run: Env.run}}

const (
	// roundsMax limits how often a key that keeps changing is sent again.
	roundsMax = 10
	// unpausedRounds rounds run without pausing clients. Later rounds pause writes for longer each time. The pauses are
	// left to expire, because unpausing could end an operator's CLIENT PAUSE.
	unpausedRounds = 3
	firstPause     = 20 * time.Millisecond
	pauseMax       = time.Second
)

func (e Env) run(w *wire.Writer, args [][]byte) {
	m, errText := parseRequest(args)
	if errText == "" {
		errText = e.move(&m)
	}
	if errText == noKey {
		w.Simple(noKey)
		return
	}
	commands.ReplyOK(w, errText)
}

// ErrInMulti aborts the transaction. A transaction is one log entry, so the target would have to accept the values
// before it is proposed, and that could not be undone if a watched key had changed.
const ErrInMulti = "ERR MIGRATE is not supported inside a transaction"

// errCut wraps a redirection or refusal once keys have been sent, because a bare one would claim that nothing was done.
const errCut = "ERR the target has the keys, but they could not all be deleted here: "

// noKey is a status and not an error, as in Redis, because the key may just have expired.
const noKey = "NOKEY"

// move sends the keys, and resends those that changed before they could be deleted.
func (e Env) move(m *request) (errText string) {
	for round := range roundsMax {
		if more := round - unpausedRounds; more >= 0 {
			e.Pauses.Begin(min(firstPause<<more, pauseMax), false)
		}
		watches := e.Backend.Watch(e.Session.DB, m.Keys) // before the values are read
		e.Backend.WatchGroups(watches)
		sent, watches, failure := e.dumpAll(m.Keys, watches)
		switch {
		case round > 0 && e.Router.IsRoutingError(failure):
			return errCut + failure
		case failure != "":
			return e.Client.Failure(failure)
		case len(sent) == 0 && round == 0:
			return noKey
		case len(sent) == 0:
			return ""
		}
		errText = m.Send(sent)
		if m.Copy {
			return errText
		}
		changed, failure := e.removeSent(sent, watches)
		if failure != "" {
			return failure
		}
		if errText != "" || len(changed) == 0 {
			return errText
		}
		m.Keys, m.Replace = changed, true // The target has our older values now.
	}
	return "ERR the key keeps changing: the target has an older value, and the key was not deleted here"
}

// dumpAll dumps the keys that exist, and returns them with their watches.
func (e Env) dumpAll(keys [][]byte, watches []command.Watch) (sent []dumpedKey, kept []command.Watch,
	errText string) {
	for i, key := range keys {
		var payload, ttl *wire.Capture
		err := e.Client.ConfirmAndView(func(o command.ReadOptions) bool {
			payload, ttl = wire.NewCapture(), wire.NewCapture()
			return e.view("dump", key, o, payload) && e.view("pttl", key, o, ttl)
		})
		if err != nil {
			return nil, nil, reads.ErrorText(err)
		}
		if text := cmp.Or(payload.Err, ttl.Err); e.Router.IsRoutingError(text) {
			return nil, nil, text
		}
		if payload.Strings == nil || ttl.Integer == -2 {
			continue
		}
		d := dumpedKey{Name: key, Payload: payload.Strings[0]}
		if ttl.Integer >= 0 {
			d.TTL = max(1, ttl.Integer)
		}
		sent, kept = append(sent, d), append(kept, watches[i])
	}
	return sent, kept, ""
}

func (e Env) view(name string, key []byte, o command.ReadOptions, reply command.Reply) bool {
	call := command.Call{Spec: e.Table.Get(name), Args: [][]byte{[]byte(strings.ToUpper(name)), key}, DB: e.Session.DB}
	return e.Backend.View([]command.Call{call}, o, reply)
}

// removeSent deletes the keys that the target has accepted, except those that have changed, which it returns.
func (e Env) removeSent(sent []dumpedKey, watches []command.Watch) (changed [][]byte, errText string) {
	for i, d := range sent {
		if !d.Accepted {
			continue
		}
		reply := wire.NewCapture()
		p := command.NewProposal(reply)
		del := command.Call{Spec: e.Table.Get("del"), Args: [][]byte{[]byte("DEL"), d.Name}, DB: e.Session.DB}
		p.AddTxn(watches[i:i+1], []command.Call{del})
		e.Client.Propose(p)
		<-p.Done
		switch {
		case p.Outcome == command.Refused:
			return nil, errCut + role.Refusal(e.Session, writes.OutcomeText(p.Outcome, p.Err))
		case p.Outcome != command.Applied:
			return nil, e.Client.Failure(writes.OutcomeText(p.Outcome, p.Err))
		case e.Router.IsRoutingError(reply.Err):
			return nil, errCut + reply.Err
		case reply.Nil: // The WATCH check failed.
			changed = append(changed, d.Name)
		}
		e.Session.LastIndex, e.Session.SawLeader = p.Index, true
	}
	return changed, ""
}
