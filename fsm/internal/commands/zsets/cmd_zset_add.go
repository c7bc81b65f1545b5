package zsets

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// addOptions are the options of ZADD.
type addOptions struct{ nx, xx, gt, lt, ch, incr bool }

func zadd(tx *engine.Tx, c *command.Call, r command.Reply) {
	var o addOptions
	rest := o.parse(c.Args[2:], false)
	if len(rest) == 0 || len(rest)%2 != 0 {
		r.Error(command.ErrSyntax)
		return
	}
	if errText := o.conflict(len(rest) / 2); errText != "" {
		r.Error(errText)
		return
	}
	addPairs(tx, c.Args[1], rest, o, r)
}

func zincrby(tx *engine.Tx, c *command.Call, r command.Reply) {
	addPairs(tx, c.Args[1], c.Args[2:], addOptions{incr: true}, r)
}

// addPairs parses and applies the score-member pairs of ZADD and ZINCRBY.
func addPairs(tx *engine.Tx, key []byte, pairs [][]byte, o addOptions, r command.Reply) {
	members, scores := make([][]byte, 0, 8), make([]float64, 0, 8) // small calls stay on the stack
	for i := 0; i < len(pairs); i += 2 {
		score, ok := engine.DoubleArg(pairs[i], command.ErrNotFloat, r)
		if !ok {
			return
		}
		members, scores = append(members, pairs[i+1]), append(scores, score)
	}
	addScores(tx, key, members, scores, o, r)
}

// parse consumes the leading options and returns the remaining arguments. GEOADD accepts only NX, XX and CH.
func (o *addOptions) parse(args [][]byte, geo bool) (rest [][]byte) {
	for i, opt := range args {
		switch {
		case engine.IsOption(opt, "nx"):
			o.nx = true
		case engine.IsOption(opt, "xx"):
			o.xx = true
		case engine.IsOption(opt, "ch"):
			o.ch = true
		case geo:
			return args[i:]
		case engine.IsOption(opt, "incr"):
			o.incr = true
		case engine.IsOption(opt, "gt"):
			o.gt = true
		case engine.IsOption(opt, "lt"):
			o.lt = true
		default:
			return args[i:]
		}
	}
	return nil
}

// conflict returns the error for an invalid combination of options, or "".
func (o *addOptions) conflict(members int) string {
	switch {
	case o.nx && o.xx:
		return "ERR XX and NX options at the same time are not compatible"
	case o.gt && o.nx, o.lt && o.nx, o.gt && o.lt:
		return "ERR GT, LT, and/or NX options at the same time are not compatible"
	case o.incr && members > 1:
		return "ERR INCR option supports a single increment-element pair"
	}
	return ""
}

const errNaN = "ERR resulting score is not a number (NaN)"

// zaddState holds the state of one ZADD call.
type zaddState struct {
	addOptions
	tx             *engine.Tx
	z              *store.ZSet // nil if the key is missing
	added, updated int
	score          float64 // score of the last member that was not skipped
	skipped        bool    // a condition excluded the last member
}

// addScores adds members, or changes their scores, as the options allow.
func addScores(tx *engine.Tx, key []byte, members [][]byte, scores []float64, o addOptions, r command.Reply) {
	it, z, ok := engine.Find[*store.ZSet](tx, key, r)
	if !ok {
		return
	}
	if z == nil && !o.xx {
		z = engine.Writable(tx, z, store.NewZSet)
		z.Reserve(members)
	}
	a := zaddState{addOptions: o, tx: tx, z: z}
	for i, score := range scores {
		if !a.put(members[i], score) {
			r.Error(errNaN) // only INCR gets here, and it has a single member, so nothing has changed
			return
		}
	}
	if a.added+a.updated > 0 {
		tx.Patch(key).EveryMember(members, 1)
		tx.Store(key, it, a.z)
		event := "zadd"
		if o.incr {
			event = "zincr"
		}
		tx.Event(command.EventZset, event, key)
	}
	a.reply(r)
}

// put adds or updates one member if the options allow it. It returns false if the score would be NaN.
func (a *zaddState) put(member []byte, score float64) bool {
	old, exists := a.z.Score(member)
	a.skipped = !exists && a.xx || exists && a.nx
	if a.skipped {
		return true
	}
	if exists && a.incr {
		score += old
	}
	if math.IsNaN(score) {
		return false
	}
	if a.skipped = exists && (a.gt && score <= old || a.lt && score >= old); a.skipped {
		return true
	}
	a.score = score
	switch {
	case !exists:
		a.z = engine.Writable(a.tx, a.z, store.NewZSet)
		a.z.Add(member, score)
		a.added++
	case score != old:
		a.z = engine.Writable(a.tx, a.z, store.NewZSet)
		a.z.Members.Put(store.UnsafeString(member), score)
		a.updated++
	}
	return true
}

func (a *zaddState) reply(r command.Reply) {
	switch {
	case a.incr && a.skipped:
		r.Null()
	case a.incr:
		r.Double(a.score)
	case a.ch:
		r.Int(int64(a.added + a.updated))
	default:
		r.Int(int64(a.added))
	}
}
