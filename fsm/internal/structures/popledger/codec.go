package popledger

import "encoding/binary"

// Each passes the encoding of each record to emit, which must not keep it. l may be nil. All values are uvarints, and
// idle is the time since the last use:
//
//	db  hash  slot  first  next  idle  deadline  deadlineBelow  count  { number  count  atBack  innermost  idle }*
func (l *Ledger) Each(emit func(record []byte)) {
	if l == nil {
		return
	}
	var b []byte
	put := func(values ...uint64) {
		for _, n := range values {
			b = binary.AppendUvarint(b, n)
		}
	}
	for e := l.byUse.Front(); e != nil; e = e.Next() {
		r := e.Value.(*Record)
		b = b[:0]
		put(uint64(r.key.DB), r.key.Hash, uint64(r.slot), r.first, r.next, uint64(l.age-r.age))
		put(uint64(r.deadline), r.deadlineBelow, uint64(len(r.Returns)))
		for _, back := range r.Returns {
			atBack := uint64(0)
			if back.AtBack {
				atBack = 1
			}
			put(back.Number, back.Count, atBack, back.Innermost, uint64(l.age-back.age))
		}
		emit(b)
	}
}

// Load adds the records that b encodes, and reports whether they are well formed.
func (l *Ledger) Load(b []byte) bool {
	ok := true
	next := func() uint64 {
		n, width := binary.Uvarint(b)
		ok, b = ok && width > 0, b[max(width, 0):]
		return n
	}
	for len(b) > 0 {
		r := &Record{
			key: Key{int(next()), next()}, slot: int(next()), first: next(), next: next(), age: l.age - int64(next()),
			deadline: int64(next()), deadlineBelow: next(),
		}
		for left := next(); left > 0 && ok; left-- {
			r.Returns = append(r.Returns, Return{next(), next(), next() != 0, next(), l.age - int64(next())})
		}
		if !ok || l.find(r.key) != nil || l.byUse.Len() >= keysMax {
			return false
		}
		l.add(r)
	}
	return true
}
