package strs

import (
	"fmt"
	"math"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// These conditional string commands come from Redis 8.4 and Valkey 9.
var stringIfCommands = []engine.Command{
	group.Read("digest key", 2, "8.4.0", command.Fast, command.Access, digest,
		"Returns a digest of the string value of a key.", "O(N) for N bytes"),
	group.Write("delex key condition[IFEQ ifeq-match-value | IFNE ifne-match-value | IFDEQ ifdeq-match-digest | "+
		"IFDNE ifdne-match-digest]",
		-2, "8.4.0", command.Fast, command.Delete, delex,
		"Deletes a key if its value or digest meets a condition.", "O(N) for N bytes of the value"),
	{Spec: command.Spec{
		Syntax: "delifeq key value", Arity: 3, Flags: command.Write | command.Fast, Group: "string", Since: "9.0.0",
		Keys:    engine.OneKey(command.RM | command.Delete),
		Summary: "Deletes a key if its value equals the given one.", Complexity: "O(N) for N bytes of the value",
	}, Run: delifeq},
	{Spec: command.Spec{
		Syntax: "msetex numkeys data(key value)... condition[NX | XX] " +
			"expiration[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | " +
			"KEEPTTL]",
		Arity: -4, Flags: command.Write | command.DenyOOM | command.MovableKeys, Group: "string", Since: "8.4.0",
		Keys:    []command.KeySpec{{Flags: command.OW | command.Update, Index: 1, KeyNum: true, FirstKey: 1, Step: 2}},
		Tips:    []string{"request_policy:multi_shard", "response_policy:all_succeeded"},
		Summary: "Sets the string values of several keys at once, and their time to live.", Complexity: "O(N) for N keys",
	}, Run: msetex},
}

type conditionKind uint8

const (
	noCondition conditionKind = iota
	ifEqual
	ifNotEqual
	ifDigest
	ifNotDigest
)

var ifWords = []string{ifEqual: "ifeq", ifNotEqual: "ifne", ifDigest: "ifdeq", ifNotDigest: "ifdne"}

// valueCondition is one of the options IFEQ, IFNE, IFDEQ and IFDNE.
type valueCondition struct {
	kind conditionKind
	arg  []byte
}

func ifOption(arg []byte) conditionKind {
	for i, name := range ifWords {
		if name != "" && engine.IsOption(arg, name) {
			return conditionKind(i)
		}
	}
	return noCondition
}

// negated reports whether the condition is IFNE or IFDNE, which SET considers met by a missing key.
func (o valueCondition) negated() bool { return o.kind == ifNotEqual || o.kind == ifNotDigest }

const digestDigits = 16

// matches reports whether v meets the condition.
func (o valueCondition) matches(tx *engine.Tx, v store.Value, r command.Reply) (holds, ok bool) {
	switch o.kind {
	case ifEqual, ifNotEqual:
		return (v.Len() == len(o.arg) && v.Text() == string(o.arg)) != o.negated(), true
	case ifDigest, ifNotDigest:
		// Redis validates only the length. A digest that is not hexadecimal simply never matches.
		if len(o.arg) != digestDigits {
			if tx.HasLevel(release.LevelCompat) {
				r.Error("ERR must be exactly 16 hexadecimal characters")
			} else {
				r.Error("ERR digest must be exactly 16 hexadecimal characters")
			}
			return false, false
		}
		return engine.IsOption(o.arg, digestOf(v)) != o.negated(), true
	}
	return true, true
}

// digestOf returns the 64-bit XXH3 hash of a string in hexadecimal.
func digestOf(v store.Value) string {
	var sum uint64
	if b, ok := v.Obj.(*store.Blob); ok {
		h := xxh3.New()
		b.Each(0, b.Size, func(piece []byte) { _, _ = h.Write(piece) })
		sum = h.Sum64()
	} else {
		s, _ := v.Flat()
		sum = xxh3.HashString(s)
	}
	return fmt.Sprintf("%0*x", digestDigits, sum)
}

func digest(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, ok := lookupString(tx, c.Args[1], r)
	switch {
	case !ok:
	case it == nil:
		r.Null()
	case tx.AffordBytes(it.Value().Len()):
		r.BulkString(digestOf(it.Value()))
	}
}

func delex(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) != 2 && len(c.Args) != 4 {
		r.Error(command.ErrWrongArgs(c.Spec))
		return
	}
	it := tx.Lookup(c.Args[1])
	if it == nil {
		r.Int(0)
		return
	}
	if len(c.Args) == 4 {
		o := valueCondition{ifOption(c.Args[2]), c.Args[3]}
		switch {
		case it.Kind() != store.KindString:
			r.Error("ERR Key should be of string type if conditions are specified")
			return
		case o.kind == noCondition:
			r.Error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
			return
		}
		if holds, ok := o.matches(tx, it.Value(), r); !holds {
			if ok {
				r.Int(0)
			}
			return
		}
	}
	tx.DeleteAndNotify(c.Args[1], it)
	r.Int(1)
}

func delifeq(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	equal := false
	if it != nil {
		equal, _ = valueCondition{ifEqual, c.Args[2]}.matches(tx, it.Value(), r)
	}
	if equal {
		tx.DeleteAndNotify(c.Args[1], it)
	}
	r.Int(engine.BoolInt(equal))
}

func msetex(tx *engine.Tx, c *command.Call, r command.Reply) {
	n, ok := command.ParseInt(c.Args[1])
	if !ok || n < 1 || n > math.MaxInt32 {
		r.Error("ERR invalid numkeys value")
		return
	}
	if 2*n > int64(len(c.Args)-2) {
		r.Error("ERR wrong number of key-value pairs")
		return
	}
	pairs := c.Args[2 : 2+2*n]
	o, ok := parseSetOptions(c.Args[2+2*n:], false)
	if !ok || o.get || o.cond.kind != noCondition {
		r.Error(command.ErrSyntax)
		return
	}
	at, ok := o.Expiry.Deadline(tx, c, r)
	if !ok {
		return
	}
	for i := 0; i < len(pairs) && (o.nx || o.xx); i += 2 {
		if exists := tx.Lookup(pairs[i]) != nil; exists != o.xx {
			r.Int(0)
			return
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		deadline := at
		if o.Mode == engine.TTLKeep {
			if it := tx.Lookup(pairs[i]); it != nil {
				deadline = it.ExpireAt()
			}
		}
		setString(tx, pairs[i], store.StringValue(pairs[i+1]), deadline, at != 0)
	}
	r.Int(1)
}
