package jsondoc

import (
	"math"
	"math/big"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/portable"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
)

const (
	errOperand  replyError = "bad input number"
	errOverflow replyError = "ERR numeric overflow"
	errNaN      replyError = "ERR result is not a number"
	errNoNumber            = errNoPath + " or does not contains a number"
	errNoBool              = errNoPath + " or not a bool"
	errNoString            = errNoPath + " or not a string"
)

// operation is that of JSON.NUMINCRBY, JSON.NUMMULTBY or JSON.NUMPOWBY.
type operation struct {
	event  string
	floats func(a, b float64) float64
	// integers sets a to the result. It may return nil for one that is far out of range.
	integers func(a, b *big.Int) *big.Int
	// floatSteps is the work of floats beyond editSteps.
	floatSteps int
}

var (
	addition = operation{
		"json.numincrby", func(a, b float64) float64 { return a + b },
		func(a, b *big.Int) *big.Int { return a.Add(a, b) }, 0,
	}
	multiplication = operation{
		"json.nummultby", func(a, b float64) float64 { return a * b },
		func(a, b *big.Int) *big.Int { return a.Mul(a, b) }, 0,
	}
	exponentiation = operation{"json.numpowby", portable.Pow, integerPower, 5000}
)

func integerPower(a, b *big.Int) *big.Int {
	if b.Sign() < 0 || a.BitLen() > 1 && b.Cmp(big.NewInt(64)) > 0 {
		return nil
	}
	return a.Exp(a, b, nil)
}

func bigOf(v jsonval.Value) *big.Int {
	if n, ok := v.Int(); ok {
		return big.NewInt(n)
	}
	return new(big.Int).SetUint64(v.Uint())
}

// apply keeps two integers an integer. It is signed, unless one of them is too large for that.
func (op *operation) apply(a, b jsonval.Value) (jsonval.Value, error) {
	if a.Kind() == jsonval.Float || b.Kind() == jsonval.Float {
		f := op.floats(a.Float(), b.Float())
		if math.IsInf(f, 0) || math.IsNaN(f) {
			return a, errNaN
		}
		return jsonval.NewFloat(f), nil
	}
	x, y := bigOf(a), bigOf(b)
	signed := x.IsInt64() && y.IsInt64()
	switch n := op.integers(x, y); {
	case n != nil && n.IsInt64():
		return jsonval.NewInt(n.Int64()), nil
	case n != nil && n.IsUint64() && !signed:
		return jsonval.NewUint(n.Uint64()), nil
	}
	return a, errOverflow
}

func (op *operation) run(q *request) error {
	if err := q.findToWrite(q.pathArg(2)); err != nil {
		return err
	}
	operand, err := q.parseValue(q.args[3])
	if err != nil {
		return err
	}
	err = q.update(jsonval.Value.IsNumber, op.event, func(m *match, v jsonval.Value) (_ jsonval.Value, err error) {
		if !operand.IsNumber() {
			return v, errOperand
		}
		if op.floatSteps > 0 && (v.Kind() == jsonval.Float || operand.Kind() == jsonval.Float) {
			if err := q.work(op.floatSteps); err != nil {
				return v, err
			}
		}
		m.result, err = op.apply(v, operand.Value)
		return m.result, err
	})
	switch {
	case err != nil:
		return err
	case command.IsRESP3(q.r):
		q.replyAllResults(q.replyScalar)
	case q.path.Legacy():
		return q.replyResults(errNoNumber, q.replyValue)
	default:
		p := &q.printer
		p.Open(jsonval.Array)
		for i := range q.matches {
			p.Next(i)
			p.Value(q.matches[i].result)
		}
		p.Close(jsonval.Array, len(q.matches))
		q.r.Bulk(p.Buf)
	}
	return nil
}

func toggle(q *request) error {
	err := q.findToWrite(q.pathArg(2))
	if err == nil {
		isBool := func(v jsonval.Value) bool { return v.Kind() == jsonval.Bool }
		err = q.update(isBool, "json.toggle", func(m *match, v jsonval.Value) (jsonval.Value, error) {
			m.result = jsonval.NewBool(!v.Bool())
			return m.result, nil
		})
	}
	switch {
	case err != nil:
		return err
	case q.path.Legacy():
		return q.replyResults(errNoBool, q.replyValue)
	}
	q.replyAllResults(func(v jsonval.Value) { q.r.Int(engine.BoolInt(v.Bool())) })
	return nil
}

func strappend(q *request) error {
	path, text := ".", q.args[2]
	if len(q.args) > 3 {
		path, text = q.pathArg(2), q.args[3]
	}
	if err := q.findToWrite(path); err != nil {
		return err
	}
	suffix, err := q.parseValue(text)
	if err == nil {
		err = q.multiply(jsonval.String, suffix.Size(), suffix.Size())
	}
	if err != nil {
		return err
	}
	isString := func(v jsonval.Value) bool { return v.Kind() == jsonval.String }
	err = q.update(isString, "json.strappend", func(m *match, v jsonval.Value) (jsonval.Value, error) {
		if !isString(suffix.Value) {
			return v, errExpected + "string"
		}
		const copiedBytes = 8 * stepBytes // in a step
		err := q.work(v.Size() / copiedBytes)
		if err == nil {
			err = q.borrow(v.Size())
		}
		if err == nil {
			v = jsonval.NewString(v.Str(), suffix.Str())
			m.result = count(len(v.Str()))
		}
		return v, err
	})
	if err != nil {
		return err
	}
	return q.replyResults(errNoString, q.replyCount)
}
