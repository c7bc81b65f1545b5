package resp

import (
	"cmp"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/reads"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/migrate"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// MIGRATE moves keys to another server with DUMP and RESTORE. Unlike Redis, the cluster keeps serving meanwhile, so a
// key is deleted only if the target has accepted it and it has not changed since it was read.
var migrateCommands = []entry{{Spec: command.Spec{
	Syntax: `migrate host port key_or_empty_string(key | empty_string("")) destination-db timeout:integer ` +
		`[COPY]@3.0.0 [REPLACE]@3.0.0 authentication[[AUTH password]@4.0.7 | [AUTH2 username password]@6.0.0] ` +
		`[KEYS key...]@3.0.6`,
	Arity: -6, Flags: command.Write | command.MovableKeys, Group: "generic", Since: "2.6.0", Categories: []string{"dangerous"},
	Keys: []command.KeySpec{
		{Flags: migrate.KeyFlags, Index: 3, Step: 1},
		{Flags: migrate.KeyFlags | command.Incomplete, Keyword: "KEYS", StartFrom: -2, Last: -1, Step: 1},
	},
	KeysFunc: migrate.FindKeys, Tips: []string{"nondeterministic_output"},
	Summary: "Moves keys to another server.", Complexity: "As DUMP and DEL here, and RESTORE there, for each key",
}, run: migrateCommand}}

const (
	// migrateRounds limits how often a key that keeps changing is sent again.
	migrateRounds = 10
	// migrateUnpausedRounds rounds run without pausing clients. Later rounds pause writes for longer each time. The
	// pauses are left to expire, because unpausing could end an operator's CLIENT PAUSE.
	migrateUnpausedRounds = 3
	migratePause          = 20 * time.Millisecond
	migratePauseMax       = time.Second
)

func migrateCommand(c *conn, args [][]byte) {
	m, errText := migrate.Parse(args)
	if errText == "" {
		errText = c.migrate(&m)
	}
	if errText == noKey {
		c.w.Simple(noKey)
		return
	}
	c.replyOK(errText)
}

// errMigrateInMulti aborts the transaction. A transaction is one log entry, so the target would have to accept the
// values before it is proposed, and that could not be undone if a watched key had changed.
const errMigrateInMulti = "ERR MIGRATE is not supported inside a transaction"

// errMigrateCut wraps a redirection once keys have been sent, because a bare one would claim that nothing was done.
const errMigrateCut = "ERR the target has the keys, but they could not all be deleted here: "

// noKey is a status and not an error, as in Redis, because the key may just have expired.
const noKey = "NOKEY"

// migrate sends the keys, and resends those that changed before they could be deleted.
func (c *conn) migrate(m *migrate.Request) (errText string) {
	for round := range migrateRounds {
		if more := round - migrateUnpausedRounds; more >= 0 {
			c.srv.pauses.Begin(min(migratePause<<more, migratePauseMax), false)
		}
		watches := c.srv.backend.Watch(c.DB, m.Keys) // before the values are read
		sent, watches, failure := c.dumpAll(m.Keys, watches)
		switch {
		case round > 0 && c.srv.router.IsRoutingError(failure):
			return errMigrateCut + failure
		case failure != "":
			return failure
		case len(sent) == 0 && round == 0:
			return noKey
		case len(sent) == 0:
			return ""
		}
		errText = m.Send(sent)
		if m.Copy {
			return errText
		}
		changed, failure := c.removeSent(sent, watches)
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
func (c *conn) dumpAll(keys [][]byte, watches []command.Watch) (sent []migrate.Key, kept []command.Watch, errText string) {
	dump, pttl := c.srv.table.Get("dump"), c.srv.table.Get("pttl")
	for i, key := range keys {
		var payload, ttl *wire.Capture
		err := c.confirmAndView(func(o command.ReadOptions) bool {
			payload, ttl = wire.NewCapture(), wire.NewCapture()
			return c.srv.backend.View([]command.Call{{Spec: dump, Args: [][]byte{[]byte("DUMP"), key}, DB: c.DB}}, o, payload) &&
				c.srv.backend.View([]command.Call{{Spec: pttl, Args: [][]byte{[]byte("PTTL"), key}, DB: c.DB}}, o, ttl)
		})
		if err != nil {
			return nil, nil, reads.ErrorText(err)
		}
		if text := cmp.Or(payload.Err, ttl.Err); c.srv.router.IsRoutingError(text) {
			return nil, nil, text
		}
		if payload.Strings == nil || ttl.Integer == -2 {
			continue
		}
		d := migrate.Key{Name: key, Payload: payload.Strings[0]}
		if ttl.Integer >= 0 {
			d.TTL = max(1, ttl.Integer)
		}
		sent, kept = append(sent, d), append(kept, watches[i])
	}
	return sent, kept, ""
}

// removeSent deletes the keys that the target has accepted, except those that have changed, which it returns.
func (c *conn) removeSent(sent []migrate.Key, watches []command.Watch) (changed [][]byte, errText string) {
	for i, d := range sent {
		if !d.Accepted {
			continue
		}
		reply := wire.NewCapture()
		p := command.NewProposal(reply)
		del := command.Call{Spec: c.srv.table.Get("del"), Args: [][]byte{[]byte("DEL"), d.Name}, DB: c.DB}
		p.AddTxn(watches[i:i+1], []command.Call{del})
		c.srv.propose(p)
		<-p.Done
		switch {
		case p.Outcome != command.Applied:
			return nil, writes.OutcomeText(p.Outcome, p.Err)
		case c.srv.router.IsRoutingError(reply.Err):
			return nil, errMigrateCut + reply.Err
		case reply.Nil: // The WATCH check failed.
			changed = append(changed, d.Name)
		}
		c.LastIndex, c.SawLeader = p.Index, true
	}
	return changed, ""
}
