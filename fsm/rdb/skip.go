package rdb

// skipper skips a value. While recording, it stops as soon as the limit is exceeded, possibly inside an element.
type skipper struct {
	*Reader
	limit int
}

func (s skipper) number() uint64 {
	if !s.more() {
		return 0
	}
	return s.Reader.number()
}

func (s skipper) fixed(n int) {
	if s.more() {
		s.Reader.fixed(n)
	}
}

func (s skipper) value() {
	switch s.typ {
	case List, Set, ListZiplists:
		s.texts(s.number(), 1)
	case Hash:
		s.texts(s.number(), 2)
	case ListListpacks:
		s.each(s.number(), func() { s.number(); s.text() })
	case Zset:
		s.each(s.number(), func() { s.text(); s.fixed(8) })
	case ZsetText:
		s.each(s.number(), func() { s.text(); s.scoreText() })
	case HashFieldsValkey:
		s.each(s.number(), func() { s.texts(1, 2); s.fixed(8) })
	case HashFields, HashFieldsOld:
		if s.typ == HashFields {
			s.fixed(8)
		}
		s.each(s.number(), func() { s.number(); s.texts(1, 2) })
	case HashFieldsPack, setExpiringPack:
		s.fixed(8)
		s.text()
	case StreamOld, Stream, StreamActive, StreamProducers, StreamReleased:
		s.stream()
	case Module:
		s.moduleData()
	case HashTemplateFile:
		s.texts(uint64(len(s.template(s.Reader.number()))), 1)
	case HashTemplate, HashTemplatePack: // Redis writes these only into payloads.
		s.corrupt("a hash in a file has a template of its own")
	case array:
		s.array()
	case setExpiring: // earliest deadline i64  members length  { deadline length  member text }*
		s.fixed(8)
		s.each(s.number(), func() { s.number(); s.text() })
	case pathHash: // paths length  { path text  fields length  { name text  value text }* }*
		s.each(s.number(), func() { s.text(); s.texts(s.number(), 2) })
	case cronJob: // script text  start i64  interval i64  keys length  { text }*  arguments length  { text }*
		s.text()
		s.fixed(8)
		s.fixed(8)
		s.texts(s.number(), 1)
		s.texts(s.number(), 1)
	default:
		s.text()
	}
}

// more returns false after an error or once the recording exceeds the limit.
func (s skipper) more() bool {
	return s.err == nil && (s.rec == nil || len(s.rec.bytes)+s.at-s.rec.from <= s.limit)
}

func (s skipper) each(n uint64, skip func()) {
	for ; n > 0 && s.more(); n-- {
		skip()
	}
}

func (s skipper) texts(n uint64, each int) {
	s.each(n, func() {
		for range each {
			s.text()
		}
	})
}

// text skips a string without decompressing it.
func (s skipper) text() {
	if !s.more() {
		return
	}
	n, encoded := s.length()
	switch {
	case !encoded:
		s.bytes(s.size(n))
	case n == textLZF:
		packed := s.size(s.number())
		if size := s.number(); s.rec != nil {
			s.rec.unpacked += int(min(size, TextBytesMax))
		}
		s.bytes(packed)
	case n <= textInt32:
		s.fixed(1 << n)
	default:
		s.corrupt("a text of the encoding %d", n)
	}
}

func (s skipper) bytes(n int) {
	for n > 0 && s.more() {
		n -= len(s.readSome(n))
	}
}

func (s skipper) scoreText() {
	if s.more() {
		s.textDouble()
	}
}

func (s skipper) stream() {
	s.log()
	s.each(s.number(), func() {
		s.groupHead()
		s.each(s.number(), s.consumer)
		if s.typ == StreamReleased {
			s.ids(s.number())
		}
	})
	s.producers()
}

// log skips the nodes and metadata of a stream.
func (s skipper) log() {
	s.texts(s.number(), 2)
	lengths := 3 // entries and the last ID
	if s.typ != StreamOld {
		lengths = 8
	}
	s.lengths(lengths)
}

// groupHead skips the part of a group before its consumers.
func (s skipper) groupHead() {
	s.text()
	s.lengths(2)
	if s.typ != StreamOld {
		s.lengths(1)
	}
	s.each(s.number(), func() { s.fixed(8); s.fixed(8); s.fixed(8); s.number() })
}

func (s skipper) consumer() {
	s.text()
	s.fixed(8)
	if s.typ.hasActiveTime() {
		s.fixed(8)
	}
	s.ids(s.number())
}

func (s skipper) ids(n uint64) { s.each(n, func() { s.fixed(8); s.fixed(8) }) }

// producers skips the idempotency state after the groups.
func (s skipper) producers() {
	if !s.typ.hasProducers() {
		return
	}
	s.lengths(2)
	s.each(s.number(), func() {
		s.text()
		s.each(s.number(), func() { s.text(); s.lengths(2) })
	})
	s.lengths(2)
}

// moduleData skips the fields of a module.
func (s skipper) moduleData() {
	for s.more() {
		switch op := s.number(); op {
		case moduleEnd:
			return
		case moduleSigned, moduleUnsigned:
			s.number()
		case moduleFloat:
			s.fixed(4)
		case moduleDouble:
			s.fixed(8)
		case moduleText:
			s.text()
		default:
			s.corrupt("module data of kind %d", op)
		}
	}
}

// array skips an array of Redis 8.8:
//
//	elements length  { 0 | 1  next index length }
//	{ index length  { 0 text | 1 i64 | 2 f64 | 3 length u8  bytes } }*
func (s skipper) array() {
	n := s.number()
	s.lengths(int(min(s.number(), 1)))
	s.each(n, func() {
		s.number()
		switch how := s.byte(); how {
		case 0:
			s.text()
		case 1, 2:
			s.fixed(8)
		case 3:
			s.bytes(int(s.byte()))
		default:
			s.corrupt("an array's element of kind %d", how)
		}
	})
}

func (s skipper) lengths(n int) {
	for ; n > 0 && s.more(); n-- {
		s.number()
	}
}
