package series

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// sampleArgs is the number of arguments that TS.MADD has for a sample: a key, a time and a value.
const sampleArgs = 3

func madd(tx *engine.Tx, c *command.Call, r command.Reply) {
	args := c.Args[1:]
	if len(args)%sampleArgs != 0 {
		r.Error(errArity(c))
		return
	}
	if !reserveEdits(tx, args, sampleArgs, r) {
		return
	}
	batches := tx.HasLevel(release.LevelSeriesBatches)
	if batches && !admit(tx, args, r) {
		return
	}
	r.Array(len(args) / sampleArgs)
	answers := answers{tx: tx, reply: r, unanswered: args, forReplicas: c.Args[:1:1]}
	if batches {
		addAll(tx, args, &answers)
	} else {
		addUntilOverworked(tx, args, &answers)
	}
	if len(answers.forReplicas) > 1 {
		tx.Propagate(answers.forReplicas...)
	}
}

// answers tells the client, subscribers and Redis replicas of the samples of a TS.MADD, in the order of its arguments.
type answers struct {
	tx                      *engine.Tx
	reply                   command.Reply
	unanswered, forReplicas [][]byte
}

func (a *answers) next(o outcome) {
	key, value := a.unanswered[0], a.unanswered[2]
	a.unanswered = a.unanswered[sampleArgs:]
	if !o.answer(a.reply) {
		return
	}
	a.tx.Event(command.EventModule, "ts.add", key)
	if hasReplicas(a.tx) {
		a.forReplicas = append(a.forReplicas, key, timeArg(o.time), value)
	}
}

// addAll appends the samples that come in order at once, and stores the late ones together at the end.
func addAll(tx *engine.Tx, args [][]byte, a *answers) {
	b := &backfill{tx: tx}
	for sample := range slices.Chunk(args, sampleArgs) {
		o := addOne(tx, sample, b)
		if len(b.queue) == 0 {
			a.next(o)
			continue
		}
		if b.outcomes == nil {
			b.outcomes = make([]outcome, 0, len(a.unanswered)/sampleArgs)
		}
		b.outcomes = append(b.outcomes, o)
	}
	b.storeAll()
	for _, o := range b.outcomes {
		a.next(o)
	}
}

// addUntilOverworked is TS.MADD below release.LevelSeriesBatches.
func addUntilOverworked(tx *engine.Tx, args [][]byte, a *answers) {
	for sample := range slices.Chunk(args, sampleArgs) {
		a.next(addOne(tx, sample, nil))
	}
}

// addOne handles the arguments of one sample.
func addOne(tx *engine.Tx, args [][]byte, b *backfill) outcome {
	var p parser
	s := p.sample(tx, args[1], args[2])
	b.catchUp(args[0])
	it := tx.Lookup(args[0])
	t := target{Series: Of(it), key: args[0], item: it, backfill: b}
	switch {
	case p.err != "":
		return outcome{err: p.err}
	case t.Series == nil:
		return outcome{err: errNoSeries}
	case b == nil && isOverworked(tx):
		return outcome{err: sketch.ErrWork}
	}
	return t.offer(tx, s, t.policy)
}
