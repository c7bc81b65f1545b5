package rdb

import (
	"iter"
	"math"
	"strconv"
)

// Field is a field of a hash.
type Field struct {
	Name, Value []byte
	Deadline    int64 // Unix milliseconds, or 0 for no expiry
}

// Fields iterates over the fields of a hash.
func (r *Reader) Fields() iter.Seq[Field] {
	return func(yield func(Field) bool) {
		switch r.typ {
		case Hash:
			r.table(func() int64 { return 0 }, yield)
		case HashFields:
			first := r.millis()
			r.table(func() int64 { return r.deadline(uint64(first) - 1) }, yield)
		case HashFieldsOld:
			r.table(func() int64 { return r.deadline(0) }, yield)
		case HashFieldsValkey:
			r.valkeyTable(yield)
		case HashListpack:
			r.fields(r.listpack(&r.scratch.pack), false, yield)
		case HashFieldsPack:
			r.millis()
			r.fields(r.listpack(&r.scratch.pack), true, yield)
		case HashFieldsPackOld:
			r.fields(r.listpack(&r.scratch.pack), true, yield)
		case HashTemplatePack, HashTemplatePackFile, HashTemplate, HashTemplateFile:
			r.templateFields(yield)
		case HashZiplist:
			r.fields(openZiplist(r.text()), false, yield)
		case HashZipmap:
			r.zipmap(openZipmap(r.text()), yield)
		default:
			r.corrupt("type %d is no hash", r.typ)
		}
	}
}

// table reads fields one by one:
//
//	fields length  { deadline  name text  value text }*
//
// Only the types of Redis 7.4 have the deadline, which is a length and 0 for none. HashFieldsOld stores Unix
// milliseconds. HashFields starts with the earliest deadline as an i64, and stores the offset from it plus one.
func (r *Reader) table(deadline func() int64, yield func(Field) bool) {
	for n := r.collectionSize(); n > 0; n-- {
		f := Field{Deadline: deadline()}
		f.Name = retain(&r.scratch.name, r.text())
		f.Value = r.text()
		if r.err != nil || !yield(f) {
			return
		}
	}
}

// valkeyTable reads fields as Valkey 9 writes them:
//
//	fields length  { name text  value text  deadline i64, -1: none }*
func (r *Reader) valkeyTable(yield func(Field) bool) {
	for n := r.collectionSize(); n > 0; n-- {
		f := Field{Name: retain(&r.scratch.name, r.text())}
		f.Value = retain(&r.scratch.value, r.text())
		f.Deadline = max(r.millis(), 0)
		if r.err != nil || !yield(f) {
			return
		}
	}
}

func (r *Reader) deadline(since uint64) int64 {
	n := r.number()
	if n == 0 {
		return 0
	}
	at := int64(n + since)
	if at <= 0 {
		r.corrupt("a field's deadline at %d", at)
	}
	return at
}

// fields reads a pack of name-value pairs, each followed by a deadline if deadlines is set.
func (r *Reader) fields(p *pack, deadlines bool, yield func(Field) bool) {
	for r.err == nil && p.more() {
		f := Field{Name: p.next(), Value: p.next()}
		if deadlines {
			f.Deadline = p.int()
			p.bad = p.bad || f.Deadline < 0
		}
		if !p.bad && !yield(f) {
			return
		}
	}
	r.checkPairs(p)
}

// checkPairs fails the reader if p was malformed or empty.
func (r *Reader) checkPairs(p *pack) {
	r.check(p)
	if p.n == 0 {
		r.failEmpty()
	}
}

func (r *Reader) zipmap(z *zipmap, yield func(Field) bool) {
	if !z.bad && !z.more() {
		r.failEmpty()
	}
	for r.err == nil && z.more() {
		f := Field{Name: z.text(false), Value: z.text(true)}
		if !z.bad && !yield(f) {
			return
		}
	}
	if z.bad {
		r.corrupt("a zipmap is malformed")
	}
}

// Scores iterates over a sorted set in file order. Redis writes packed sets ascending and the others descending.
func (r *Reader) Scores() iter.Seq2[[]byte, float64] {
	return func(yield func([]byte, float64) bool) {
		switch r.typ {
		case Zset:
			r.scores(r.double, yield)
		case ZsetText:
			r.scores(r.textDouble, yield)
		case ZsetListpack:
			r.packedScores(r.listpack(new(pack)), yield)
		case ZsetZiplist:
			r.packedScores(openZiplist(r.text()), yield)
		default:
			r.corrupt("type %d is no sorted set", r.typ)
		}
	}
}

// scores reads members one by one:
//
//	members length  { member text  score f64 }*
func (r *Reader) scores(score func() float64, yield func([]byte, float64) bool) {
	for n := r.collectionSize(); n > 0; n-- {
		member := retain(&r.scratch.name, r.text())
		s := score()
		if math.IsNaN(s) {
			r.corrupt("a score that is no number")
		}
		if r.err != nil || !yield(member, s) {
			return
		}
	}
}

// textDouble reads a score from before RDB version 8: a u8 length and decimal text. The lengths 253, 254 and 255 mean
// NaN, +Inf and -Inf.
func (r *Reader) textDouble() float64 {
	switch n := r.byte(); n {
	case 253:
		return math.NaN()
	case 254:
		return math.Inf(1)
	case 255:
		return math.Inf(-1)
	default:
		f, err := strconv.ParseFloat(string(r.bytes(int(n))), 64)
		if err != nil {
			return math.NaN()
		}
		return f
	}
}

// packedScores reads a pack of member-score pairs.
func (r *Reader) packedScores(p *pack, yield func([]byte, float64) bool) {
	for r.err == nil && p.more() {
		member := p.next()
		text, n, isInt := p.element()
		score := float64(n)
		if !isInt {
			f, err := strconv.ParseFloat(string(text), 64)
			p.bad = p.bad || err != nil || math.IsNaN(f)
			score = f
		}
		if !p.bad && !yield(member, score) {
			return
		}
	}
	r.checkPairs(p)
}
