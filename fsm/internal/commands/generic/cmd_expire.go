package generic

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
)

var expireCommands = []engine.Command{
	expireCommand("expire key seconds condition[NX | XX | GT | LT]@7.0.0",
		"1.0.0", expire, "Sets the time to live of a key, in seconds."),
	expireCommand("pexpire key milliseconds condition[NX | XX | GT | LT]@7.0.0",
		"2.6.0", pexpire, "Sets the time to live of a key, in milliseconds."),
	expireCommand("expireat key unix-time-seconds condition[NX | XX | GT | LT]@7.0.0",
		"1.2.0", expireat, "Sets the expiration time of a key as a Unix timestamp in seconds."),
	expireCommand("pexpireat key unix-time-milliseconds condition[NX | XX | GT | LT]@7.0.0",
		"2.6.0", pexpireat, "Sets the expiration time of a key as a Unix timestamp in milliseconds."),
	ttlCommand("ttl key", "1.0.0", ttl, engine.TipsVaries, "Returns the time to live of a key, in seconds."),
	ttlCommand("pttl key", "2.6.0", pttl, engine.TipsVaries, "Returns the time to live of a key, in milliseconds."),
	ttlCommand("expiretime key",
		"7.0.0", expiretime, nil, "Returns the expiration time of a key as a Unix timestamp in seconds."),
	ttlCommand("pexpiretime key",
		"7.0.0", pexpiretime, nil, "Returns the expiration time of a key as a Unix timestamp in milliseconds."),
	group.Write("persist key", 2, "2.2.0", command.Fast, command.Update, persist,
		"Removes the expiration time of a key.", "O(1)").WithPropagation(cmdutil.PropagateDeadline),
}

func expireCommand(syntax, since string, run engine.Executor, summary string) engine.Command {
	return group.Write(syntax, -3, since, command.Fast, command.Update, run, summary, "O(1)").
		WithPropagation(cmdutil.PropagateDeadline)
}

func ttlCommand(syntax, since string, run engine.Executor, tips []string, summary string) engine.Command {
	return group.Read(syntax, 2, since, command.Fast, command.Access, run, summary, "O(1)", tips...)
}

func expire(tx *engine.Tx, c *command.Call, r command.Reply)    { expireGeneric(tx, c, r, tx.Clock, 1000) }
func pexpire(tx *engine.Tx, c *command.Call, r command.Reply)   { expireGeneric(tx, c, r, tx.Clock, 1) }
func expireat(tx *engine.Tx, c *command.Call, r command.Reply)  { expireGeneric(tx, c, r, 0, 1000) }
func pexpireat(tx *engine.Tx, c *command.Call, r command.Reply) { expireGeneric(tx, c, r, 0, 1) }

// expireGeneric sets a deadline of base + argument*unit milliseconds.
func expireGeneric(tx *engine.Tx, c *command.Call, r command.Reply, base, unit int64) {
	o, errText := engine.ParseExpireConditions(c.Args[3:])
	if errText != "" {
		r.Error(errText)
		return
	}
	n, ok := engine.IntArg(c.Args[2], r)
	if !ok {
		return
	}
	// Redis accepts deadlines in the past but rejects those that overflow 64 bits.
	if n > math.MaxInt64/unit || n < math.MinInt64/unit || n*unit > math.MaxInt64-base {
		r.Error(engine.ErrExpireTime(c))
		return
	}
	at := base + n*unit
	it := tx.Lookup(c.Args[1])
	if it == nil || !o.Allow(it.ExpireAt(), at) {
		r.Int(0)
		return
	}
	tx.SetTTL(c.Args[1], it, at)
	r.Int(1)
}

func persist(tx *engine.Tx, c *command.Call, r command.Reply) {
	it := tx.Lookup(c.Args[1])
	if it == nil || it.ExpireAt() == 0 {
		r.Int(0)
		return
	}
	tx.Persist(c.Args[1], it)
	r.Int(1)
}

func ttl(tx *engine.Tx, c *command.Call, r command.Reply) {
	replyDeadline(tx, c, r, func(at int64) int64 { return seconds(max(0, at-tx.Clock)) })
}

func pttl(tx *engine.Tx, c *command.Call, r command.Reply) {
	replyDeadline(tx, c, r, func(at int64) int64 { return max(0, at-tx.Clock) })
}

func expiretime(tx *engine.Tx, c *command.Call, r command.Reply) { replyDeadline(tx, c, r, seconds) }

func pexpiretime(tx *engine.Tx, c *command.Call, r command.Reply) {
	replyDeadline(tx, c, r, func(at int64) int64 { return at })
}

// replyDeadline replies with the deadline as converted by show, -2 for a missing key, or -1 for a persistent one.
func replyDeadline(tx *engine.Tx, c *command.Call, r command.Reply, show func(at int64) int64) {
	switch it := tx.Peek(c.Args[1]); {
	case it == nil:
		r.Int(-2)
	case it.ExpireAt() == 0:
		r.Int(-1)
	default:
		r.Int(show(it.ExpireAt()))
	}
}

// seconds rounds milliseconds to the nearest second, as Redis prints them.
func seconds(ms int64) int64 {
	s := ms / 1000
	if ms%1000 >= 500 {
		s++
	}
	return s
}
