package content

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const bloomType, valkeyBloomType = "MBbloom--", "bloomfltr"

// types has an entry for each type of the state machine, by the reply to TYPE.
var types = map[string]struct {
	title, unit string
	read        func(*reading)
}{
	"string":    {"string", "byte", readString},
	"list":      {"list", "element", readList},
	"set":       {"set", "member", readSet},
	"zset":      {"sorted set", "member", readSortedSet},
	"hash":      {"hash", "field", readHash},
	"stream":    {"stream", "message", readStream},
	"ReJSON-RL": {"JSON", "", readJSON},
	"TSDB-TYPE": {"time series", "sample", readSeries},
	bloomType:   {"Bloom filter", "", readSketch("BF.INFO", "Number of items inserted")},
	"MBbloomCF": {"cuckoo filter", "", readSketch("CF.INFO", "Number of items inserted")},
	"CMSk-TYPE": {"count-min sketch", "", readSketch("CMS.INFO", "count")},
	"TopK-TYPE": {"top-k", "item", readTopK},
	"TDIS-TYPE": {"t-digest", "", readTDigest},
	"trietype0": {"dictionary", "suggestion", readSuggestions},
}

// firstBytes names the first page of a string.
const firstBytes = "@0"

func readString(r *reading) {
	r.ask(r.takePage, "GETRANGE", r.key, strconv.Itoa(r.size), strconv.Itoa(r.size+pageBytes-1))
}

// takePage adds a page of a string, and asks for the next if there may be one.
func (r *reading) takePage(v reply) {
	r.addPage(v.Str)
	if len(v.Str) == pageBytes {
		readString(r)
	}
}

// addPage adds the next page of a string.
func (r *reading) addPage(text string) {
	if registers := hyperLogLogRegisters(text); registers != nil && r.size == 0 {
		r.add("HyperLogLog", checksum(registers))
	} else {
		r.add("@"+strconv.Itoa(r.size), text)
	}
	r.size += len(text)
}

func checksum(data []byte) string { return fmt.Sprintf("%016x", xxh3.Hash(data)) }

// hyperLogLogRegisters returns nil unless text is a HyperLogLog. The same registers can be dense or sparse, and the
// header has a cached count that a read may change.
func hyperLogLogRegisters(text string) (registers []byte) {
	const headerBytes, count, bits, dense, sparse = 16, 16384, 6, 0, 1
	if len(text) <= headerBytes || !strings.HasPrefix(text, "HYLL") {
		return nil
	}
	encoding, size := text[4], len(text)-headerBytes
	body := text[headerBytes:] + "\x00" // Both encodings look one byte ahead.
	if encoding == dense && size == count*bits/8 {
		for bit := 0; bit < count*bits; bit += bits {
			pair := uint(body[bit/8]) | uint(body[bit/8+1])<<8
			registers = append(registers, byte(pair>>(bit%8))&(1<<bits-1))
		}
	}
	for i := 0; encoding == sparse && i < size && len(registers) <= count; i++ {
		op := body[i]
		value, repeats := byte(0), int(op&0x3f)
		if op&0x80 != 0 {
			value, repeats = op>>2&0x1f+1, int(op&3)
		} else if op&0x40 != 0 {
			i++
			repeats = repeats<<8 | int(body[i])
		}
		for range repeats + 1 {
			registers = append(registers, value)
		}
	}
	if len(registers) != count {
		return nil
	}
	return registers
}

func readList(r *reading) {
	end := r.size + r.page()
	r.ask(func(v reply) {
		for _, e := range v.Elems {
			r.addElement(strconv.Itoa(r.size), e.Str)
		}
		if r.size == end {
			readList(r)
		}
	}, "LRANGE", r.key, strconv.Itoa(r.size), strconv.Itoa(end-1))
}

func readSortedSet(r *reading) {
	end := r.size + r.page()
	r.ask(func(v reply) {
		for i := 0; i < len(v.Elems); i += 2 {
			r.addElement(v.Elems[i].Str, number(at(v, i+1).Text()))
		}
		if r.size == end {
			readSortedSet(r)
		}
	}, "ZRANGE", r.key, strconv.Itoa(r.size), strconv.Itoa(end-1), "WITHSCORES")
}

// number returns one spelling for all those that servers have for a float. Some encodings drop the sign of zero.
func number(text string) string {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return text
	}
	if f > -1e18 && f < 1e18 && f == float64(int64(f)) {
		return strconv.FormatInt(int64(f), 10)
	}
	return strconv.FormatFloat(f, 'g', -1, 64)
}

// scan goes through a set or hash, whose elements take width replies each. A scan may repeat an element, but use gets
// it only once.
func (r *reading) scan(command string, width int, use func(r *reading, page []reply)) {
	s := &scanner{reading: r, command: command, width: width, use: use}
	s.askFrom("0")
}

type scanner struct {
	*reading
	command string
	width   int
	use     func(r *reading, page []reply)
	// seen has the checksums of the names on earlier pages. Most values have one page, and never need it.
	seen map[uint64]bool
}

func (s *scanner) askFrom(cursor string) {
	s.ask(s.receive, s.command, s.key, cursor, "COUNT", strconv.Itoa(s.page()))
}

func (s *scanner) receive(v reply) {
	fresh := map[uint64]bool{}
	rest := at(v, 1).Elems
	page := rest[:0]
	for ; len(rest) >= s.width; rest = rest[s.width:] {
		if name := xxh3.HashString(rest[0].Str); !s.seen[name] && !fresh[name] {
			fresh[name] = true
			page = append(page, rest[:s.width]...)
		}
	}
	if len(page) > 0 {
		s.sample = slices.Grow(s.sample, min(len(fresh), samplePartsMax-len(s.sample)))
		s.use(s.reading, page)
	}
	cursor := at(v, 0).Text()
	if cursor == "0" {
		return
	}
	if s.seen == nil {
		s.seen = map[uint64]bool{}
	}
	maps.Copy(s.seen, fresh)
	s.askFrom(cursor)
}

func readSet(r *reading) {
	r.scan("SSCAN", 1, func(r *reading, page []reply) {
		for _, member := range page {
			r.addElement(member.Str, "")
		}
	})
}

func readHash(r *reading) {
	r.scan("HSCAN", 2, func(r *reading, page []reply) {
		for field := range slices.Chunk(page, 2) {
			r.addElement(field[0].Str, field[1].Str)
		}
		if !r.queue.lacks.ofFields {
			readFieldDeadlines(r, page)
		}
	})
}

// readFieldDeadlines takes a page of alternating fields and values.
func readFieldDeadlines(r *reading, page []reply) {
	names := make([]string, 0, len(page)/2)
	for field := range slices.Chunk(page, 2) {
		names = append(names, field[0].Str)
	}
	call := make([]string, 0, 16) // That of a small hash stays on the stack.
	call = append(call, "HPEXPIRETIME", r.key, "FIELDS", strconv.Itoa(len(names)))
	call = append(call, names...)
	r.askOr(func(deadlines reply) {
		for i, name := range names {
			if deadline := at(deadlines, i).Int; deadline > 0 {
				r.addFieldDeadline(name, deadline)
			}
		}
	}, func(refusal reply) {
		if !isUnknown(refusal) { // Only a server without the command is sure to have no such deadlines.
			r.Err = respclient.ReplyError(refusal.Str)
		}
	}, call...)
}

// walk goes through rows that begin with their ascending ID. Each page begins with the last row of the one before,
// because not all servers and commands can exclude the start of a range.
func (r *reading) walk(from string, call func(from, count string) []string, use func(id string, row reply)) {
	count := r.page()
	r.ask(func(v reply) {
		id := from
		for _, row := range v.Elems {
			if id = at(row, 0).Text(); id != from {
				use(id, row)
			}
		}
		if len(v.Elems) == count {
			r.walk(id, call, use)
		}
	}, call(from, strconv.Itoa(count))...)
}

// words joins the texts of a reply unambiguously.
func words(v reply) string {
	all := v.Flat()
	for i := range all {
		all[i] = Quote(all[i])
	}
	return strings.Join(all, " ")
}

// readStream leaves out what differs even between a Redis and its replica or its older versions: idle times, consumers
// without pending messages, and the counters behind a group's lag.
func readStream(r *reading) {
	messages := func(from, count string) []string { return []string{"XRANGE", r.key, from, "+", "COUNT", count} }
	r.walk("-", messages, func(id string, row reply) { r.addElement(id, words(at(row, 1))) })
	r.ask(func(v reply) { r.add("last-id", v.Fields()["last-generated-id"]) }, "XINFO", "STREAM", r.key)
	r.ask(func(groups reply) {
		for _, group := range groups.Elems {
			fields := group.Fields()
			name := fields["name"]
			r.add("group("+name+")", fields["last-delivered-id"])
			pending := func(from, count string) []string { return []string{"XPENDING", r.key, name, from, "+", count} }
			r.walk("-", pending, func(id string, row reply) {
				r.add("pending("+name+")"+id, fmt.Sprintf("%s, delivery %d", at(row, 1).Str, at(row, 3).Int))
			})
		}
	}, "XINFO", "GROUPS", r.key)
}
