package strs

import (
	"math"
	"math/big"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// increxOptions holds the options of INCREX. The numbers are parsed later, because BYFLOAT may follow them.
type increxOptions struct {
	numbers              [3][]byte // indexed like increxNumbers; nil if not given
	float, saturate, enx bool
	engine.Expiry
	at int64 // the deadline, or 0 if not given
}

var increxNumbers = [...]string{"Increment", "LBOUND", "UBOUND"}

const errBounds = "ERR LBOUND can't be greater than UBOUND"

// parse parses the options, each of which may be given once.
func (o *increxOptions) parse(args [][]byte) bool {
	for ; len(args) > 0; args = args[1:] {
		var value *[]byte
		opt := args[0]
		switch how, timed := engine.TTLOption(opt, true); {
		case engine.IsOption(opt, "byint"), engine.IsOption(opt, "byfloat"):
			value, o.float = &o.numbers[0], engine.IsOption(opt, "byfloat")
		case engine.IsOption(opt, "lbound"):
			value = &o.numbers[1]
		case engine.IsOption(opt, "ubound"):
			value = &o.numbers[2]
		case engine.IsOption(opt, "saturate") && !o.saturate:
			o.saturate = true
		case engine.IsOption(opt, "enx") && !o.enx:
			o.enx = true
		case how != engine.TTLNone && o.Mode == engine.TTLNone:
			o.Mode = how
			if timed {
				value = &o.Arg
			}
		default:
			return false
		}
		if value == nil {
			continue
		}
		if *value != nil || len(args) == 1 {
			return false
		}
		args = args[1:]
		*value = args[0]
	}
	return !o.enx || o.Mode != engine.TTLPersist
}

func increx(tx *engine.Tx, c *command.Call, r command.Reply) {
	var o increxOptions
	switch {
	case !o.parse(c.Args[2:]):
		r.Error(command.ErrSyntax)
	case o.float:
		o.addFloat(tx, c, r)
	default:
		o.addInteger(tx, c, r)
	}
}

// lookup validates the expiration and then looks up the key.
func (o *increxOptions) lookup(tx *engine.Tx, c *command.Call, r command.Reply) (it *store.Item, ok bool) {
	if o.enx && o.Mode == engine.TTLNone {
		r.Error("ERR ENX flag requires an expiration")
		return nil, false
	}
	if o.at, ok = o.Deadline(tx, c, r); !ok {
		return nil, false
	}
	return lookupString(tx, c.Args[1], r)
}

// parseNumbers overwrites the defaults in into with the increment and bounds that were given.
func parseNumbers[T any](o *increxOptions, into *[3]T, parse func([]byte) (T, bool), kind string, r command.Reply) (ok bool) {
	for i, text := range o.numbers {
		if text == nil {
			continue
		}
		if into[i], ok = parse(text); !ok {
			r.Error("ERR " + increxNumbers[i] + " is not " + kind)
			return false
		}
	}
	return true
}

func (o *increxOptions) addInteger(tx *engine.Tx, c *command.Call, r command.Reply) {
	n := [3]int64{1, math.MinInt64, math.MaxInt64}
	if !parseNumbers(o, &n, command.ParseInt, "an integer or out of range", r) {
		return
	}
	by, lower, upper := n[0], n[1], n[2]
	if lower > upper {
		r.Error(errBounds)
		return
	}
	it, ok := o.lookup(tx, c, r)
	if !ok {
		return
	}
	old, ok := integerOf(it, r)
	if !ok {
		return
	}
	sum, over := min(max(old+by, lower), upper), overflows(old, by)
	if over && by > 0 {
		sum = upper
	} else if over {
		sum = lower
	}
	switch {
	case (over || sum != old+by) && !o.saturate:
		sum = old
	case (sum < old) != (sum-old < 0):
		r.Error("ERR applied increment would overflow")
		return
	default:
		o.store(tx, c.Args[1], it, store.IntValue(sum), "incrby")
	}
	r.Array(2)
	r.Int(sum)
	r.Int(sum - old)
}

// longDoubleMax is the greatest finite long double.
var longDoubleMax, _ = engine.ParseLongDouble("0xffffffffffffffffp16320")

// floats parses the increment and bounds for BYFLOAT.
func (o *increxOptions) floats(r command.Reply) (by, lower, upper *big.Float, ok bool) {
	n := [3]*big.Float{new(big.Float), new(big.Float).Neg(longDoubleMax), longDoubleMax}
	parse := func(text []byte) (*big.Float, bool) { return engine.ParseLongDouble(string(text)) }
	switch {
	case !parseNumbers(o, &n, parse, "a valid float", r):
	case n[0].IsInf():
		r.Error("ERR BYFLOAT increment cannot be Infinity")
	case n[1].Cmp(n[2]) > 0:
		r.Error(errBounds)
	default:
		ok = true
	}
	return n[0], n[1], n[2], ok
}

func (o *increxOptions) addFloat(tx *engine.Tx, c *command.Call, r command.Reply) {
	by, lower, upper, ok := o.floats(r)
	if !ok {
		return
	}
	it, ok := o.lookup(tx, c, r)
	if !ok {
		return
	}
	old, ok := floatOf(it, r)
	if !ok {
		return
	}
	if old.IsInf() {
		r.Error("ERR value cannot be Infinity")
		return
	}
	sum, finite := engine.AddLongDouble(old, by)
	if !finite {
		sum = new(big.Float).SetInf(by.Signbit())
	}
	bounded := sum
	if sum.Cmp(upper) > 0 {
		bounded = upper
	} else if sum.Cmp(lower) < 0 {
		bounded = lower
	}
	applied, finite := engine.AddLongDouble(bounded, new(big.Float).Neg(old))
	switch {
	case bounded != sum && !o.saturate:
		bounded, applied = old, new(big.Float)
	case !finite:
		r.Error("ERR applied increment would be Infinity")
		return
	default:
		o.store(tx, c.Args[1], it, store.TextValue(engine.FormatLongDouble(bounded)), "incrbyfloat")
	}
	r.Array(2)
	r.Decimal(engine.FormatLongDouble(bounded))
	r.Decimal(engine.FormatLongDouble(applied))
}

// store gives the key its new value and deadline.
func (o *increxOptions) store(tx *engine.Tx, key []byte, it *store.Item, v store.Value, event string) {
	volatile := it != nil && it.ExpireAt() != 0
	timed := o.at != 0 && !(o.enx && volatile)
	if timed && o.at <= tx.Now {
		if it != nil {
			tx.DeleteAndNotify(key, it)
		}
		return
	}
	setKeepTTL(tx, key, it, v)
	tx.Event(command.EventString, event, key)
	if timed {
		tx.SetTTL(key, tx.Peek(key), o.at)
	} else if o.Mode == engine.TTLPersist && volatile {
		tx.Persist(key, tx.Peek(key))
	}
}
