package series

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// Many versions of Redis replicate an increment without the time that they gave it, so an import stamps it on arrival.
// A reset that followed it on the source may then precede it here, and cannot be told from a sample that was late on
// the source too. These functions let an import notice that.

// LacksTime reports whether a call of TS.INCRBY or TS.DECRBY leaves the time to the server.
func LacksTime(c *command.Call) bool {
	p := newParser(c, 3)
	args, found := p.after("timestamp")
	return !found || string(args.at(0)) == "*"
}

// ChangedInThePast returns those of the watched keys of TS.ADD, TS.MADD or TS.DEL for which the call's effect depends
// on the times of the samples that they have.
func ChangedInThePast(tx *engine.Tx, c *command.Call, watched func(key []byte) bool) (keys [][]byte) {
	const group = 3 // a key with a time and a value, or with two times
	args := c.Args[1:]
	if c.Spec.Name != "ts.madd" {
		args = args[:min(len(args), group)]
	}
	for ; len(args) >= group; args = args[group:] {
		key := args[0]
		if !watched(key) {
			continue
		}
		s := Of(tx.State.DBs[c.DB].Get(tx.HashOf(key), key))
		if s == nil || s.samples.Len() == 0 {
			continue
		}
		inThePast := s.reaches(args[1])
		if c.Spec.Name == "ts.del" {
			inThePast = inThePast && string(args[1]) != "0" || s.reaches(args[2])
		}
		if inThePast {
			keys = append(keys, key)
		}
	}
	return keys
}

// reaches reports whether an argument is a time that is not after the last sample.
func (s *Series) reaches(arg []byte) bool {
	t, isTime := command.ParseInt(arg)
	return isTime && t <= s.samples.Last().Time
}
