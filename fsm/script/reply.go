package script

import (
	"math"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// luaReply converts a command's reply to Lua values by Redis's rules. Types that Lua lacks become single-field tables,
// and null becomes false in RESP2 and nil in RESP3.
//
// It never throws, because unwinding an executor could leave a value half modified. Once the run exceeds its limits,
// luaReply discards further output, and the executor's caller aborts the run.
type luaReply struct {
	st    *lua.State
	resp3 bool
	open  []openTable
	// value is the completed reply. failed is set if it is an error, and full if the run exceeded a limit.
	value        lua.Value
	failed, full bool
	// guarded is set from release.LevelGuards on. Below it, a script goes on with a reply that has exhausted its memory.
	guarded bool
	// presizes is set from release.LevelScriptCredit on, and long once it has taken effect. See begin.
	presizes, long bool
	// shares is the result of sharesReply, and sharedBytes the size of the strings that it has applied to.
	shares      bool
	sharedBytes int64
}

var _ command.Reply = (*luaReply)(nil)

// openTable is an aggregate whose elements are still to come.
type openTable struct {
	t    *lua.Table
	wrap string // "", "map" or "set"
	left int
	next int       // the last array index used
	key  lua.Value // a map key that awaits its value
	odd  bool
}

// These are the fixed costs of a reply's elements, tables and strings.
const (
	elementSteps = 8
	tableBytes   = 96
	textBytes    = 32
)

// hashStepBytes is how much of a shared string costs a step. It is hashed if it becomes the key of a table.
const hashStepBytes = 64

// Protocol is for command.IsRESP3.
func (r *luaReply) Protocol() int { return 2 + int(engine.BoolInt(r.resp3)) }

func (r *luaReply) charge(bytes int) {
	r.full = !r.st.ChargeDeferred(bytes, elementSteps) || r.full
}

func (r *luaReply) chargeText(bytes int) {
	if r.long {
		r.charge(lua.LiveStringBytes + bytes)
	} else {
		r.charge(textBytes + bytes)
	}
}

func (r *luaReply) put(v lua.Value) {
	for len(r.open) > 0 && !r.full {
		o := &r.open[len(r.open)-1]
		r.charge(o.add(r.st, v))
		if o.left--; o.left > 0 {
			return
		}
		v = r.close()
	}
	r.value = v
}

// add appends an element and returns the number of bytes that the table grew by.
func (o *openTable) add(st *lua.State, v lua.Value) (grown int) {
	switch {
	case o.wrap == "set":
		return o.set(st, v, lua.Bool(true))
	case o.wrap == "":
		o.next++
		return st.PutDeferred(o.t, lua.Int(o.next), v)
	case !o.odd:
		o.key, o.odd = v, true
		return 0
	}
	o.odd = false
	return o.set(st, o.key, v)
}

func (o *openTable) set(st *lua.State, k, v lua.Value) (grown int) {
	if n, isNumber := k.Num(); k.IsNil() || isNumber && n != n {
		return 0
	}
	return st.PutDeferred(o.t, k, v)
}

// close pops the innermost aggregate, which must be complete.
func (r *luaReply) close() lua.Value {
	o := r.open[len(r.open)-1]
	r.open = r.open[:len(r.open)-1]
	if o.wrap == "" {
		return lua.TableValue(o.t)
	}
	return r.field(o.wrap, lua.TableValue(o.t))
}

// field returns the table {name = v}.
func (r *luaReply) field(name string, v lua.Value) lua.Value {
	t := r.st.NewTableDeferred()
	r.charge(tableBytes + r.st.PutDeferred(t, lua.String(name), v))
	return lua.TableValue(t)
}

func (r *luaReply) text(s string) lua.Value {
	r.chargeText(len(s))
	if len(s) <= segment.RecordWordsMax*segment.WordBytes { // It may keep a segment alive, for which nobody is charged.
		s = strings.Clone(s)
	}
	return lua.String(s)
}

// longArrayMin is the length from which an array is allocated at once and charged for without slack. The ids of a whole
// backlog must fit into the working memory of a full cluster.
const longArrayMin = 1024

func (r *luaReply) begin(wrap string, n int) {
	if r.full {
		return
	}
	r.charge(tableBytes)
	t := r.st.NewTableDeferred()
	if r.presizes && wrap == "" && n >= longArrayMin {
		if t, r.long = r.st.NewArrayDeferred(n); !r.long {
			r.full = true
			return
		}
	}
	r.open = append(r.open, openTable{t: t, wrap: wrap, left: n})
	if n == 0 {
		r.put(r.close())
	}
}

// Simple implements command.Reply, as do all methods below.
func (r *luaReply) Simple(s string) { r.put(r.field("ok", r.text(s))) }

// Error marks the reply as failed only at the top level, so redis.call does not raise an error nested in an array.
func (r *luaReply) Error(text string) {
	r.failed = len(r.open) == 0
	v := r.field("err", r.text(text))
	v.Table().SetStr(countedField, lua.Bool(true))
	r.put(v)
}

func (r *luaReply) Int(n int64) { r.put(lua.Number(float64(n))) }

func (r *luaReply) BulkString(s string) {
	if !r.shares || len(s) < sharedStringBytesMin {
		r.put(r.text(s))
		return
	}
	r.sharedBytes += int64(len(s))
	r.full = !r.st.ChargeDeferred(0, elementSteps+len(s)/hashStepBytes) || r.full
	r.put(lua.SharedString(s))
}

func (r *luaReply) Bulk(b []byte) {
	r.chargeText(len(b))
	if !r.full {
		r.put(lua.String(string(b)))
	}
}

// BulkAppend implements command.Appender. It must charge exactly what BulkString does, because nodes may hold one
// string in different forms.
func (r *luaReply) BulkAppend(n int, appendTo func([]byte) []byte) {
	r.chargeText(n)
	if !r.full || !r.guarded {
		r.put(lua.String(store.UnsafeString(appendTo(make([]byte, 0, n)))))
	}
}

func (r *luaReply) Null() {
	if r.resp3 {
		r.put(lua.Nil)
		return
	}
	r.put(lua.Bool(false))
}

func (r *luaReply) NullArray()  { r.Null() }
func (r *luaReply) Array(n int) { r.begin("", n) }

func (r *luaReply) Map(n int) {
	if r.resp3 {
		r.begin("map", 2*n)
		return
	}
	r.Array(2 * n)
}

func (r *luaReply) Set(n int) {
	if r.resp3 {
		r.begin("set", n)
		return
	}
	r.Array(n)
}

func (r *luaReply) Push(n int) { r.Array(n) }

// Pairs are nested in RESP3 and flat in RESP2. Entries are a map in RESP3 and nested pairs in RESP2.
func (r *luaReply) Pairs(n int) {
	if !r.resp3 {
		n *= 2
	}
	r.Array(n)
}

func (r *luaReply) Pair() {
	if r.resp3 {
		r.Array(2)
	}
}

func (r *luaReply) Entries(n int) {
	if r.resp3 {
		r.Map(n)
		return
	}
	r.Array(n)
}

func (r *luaReply) Entry() {
	if !r.resp3 {
		r.Array(2)
	}
}

func (r *luaReply) Double(f float64) {
	if r.resp3 {
		r.put(r.field("double", lua.Number(f)))
		return
	}
	r.BulkString(format17g(f))
}

func (r *luaReply) Decimal(text string) {
	if f, _, ok := engine.ParseDouble(text); ok && r.resp3 {
		r.Double(f)
		return
	}
	r.BulkString(text)
}

func (r *luaReply) BigNumber(s string) {
	if r.resp3 {
		r.put(r.field("big_number", r.text(s)))
		return
	}
	r.BulkString(s)
}

func (r *luaReply) Bool(b bool) {
	if r.resp3 {
		r.put(lua.Bool(b))
		return
	}
	r.Int(engine.BoolInt(b))
}

func (r *luaReply) Verbatim(format, s string) {
	if !r.resp3 {
		r.BulkString(s)
		return
	}
	v := r.field("string", r.text(s))
	v.Table().SetStr("format", r.text(format))
	r.put(r.field("verbatim_string", v))
}

// Executors never call the remaining methods, and scripts call executors directly.
func (r *luaReply) Deferred()  {}
func (r *luaReply) BeginCall() {}
func (r *luaReply) EndCall()   {}
func (r *luaReply) Retract()   {}

// format17g prints a number as C's %.17g does.
func format17g(f float64) string {
	if 0 < f && f < 1<<53 && f == math.Trunc(f) {
		return strconv.FormatInt(int64(f), 10)
	}
	switch s := strconv.FormatFloat(f, 'g', 17, 64); s {
	case "+Inf":
		return "inf"
	case "-Inf":
		return "-inf"
	case "NaN":
		return "nan"
	default:
		return s
	}
}
