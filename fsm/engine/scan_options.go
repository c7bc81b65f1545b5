package engine

import (
	"bytes"
	"math"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

// ScanOptions are the options of SCAN, HSCAN, SSCAN and ZSCAN.
type ScanOptions struct {
	Cursor  uint64
	pattern []byte // nil matches everything
	suffix  string // the end of every name that matches
	Kind    string // the TYPE filter in lower case, if any
	Count   int64
	Bare    bool // NOVALUES or NOSCORES
}

const scanCountDefault = 10 // as in Redis

// ErrCursor is Redis's error for a malformed cursor.
const ErrCursor = "ERR invalid cursor"

// ParseScanOptions parses the arguments after the cursor. keys allows TYPE, and bare is "novalues", "noscores" or
// empty. On failure it replies with an error and returns false.
func ParseScanOptions(args [][]byte, keys bool, bare string, r command.Reply) (o ScanOptions, ok bool) {
	o.Count = scanCountDefault
	for i := 0; i < len(args); i += 2 {
		if bare != "" && IsOption(args[i], bare) {
			o.Bare = true
			i-- // no argument follows it
			continue
		}
		if i+1 == len(args) {
			r.Error(command.ErrSyntax)
			return o, false
		}
		opt, arg := args[i], args[i+1]
		switch {
		case IsOption(opt, "count"):
			if o.Count, ok = IntArg(arg, r); !ok {
				return o, false
			}
			if o.Count < 1 {
				r.Error(command.ErrSyntax)
				return o, false
			}
		case IsOption(opt, "match"):
			o.pattern, o.suffix = arg, literalSuffix(arg)
			if string(arg) == "*" {
				o.pattern = nil
			}
		case IsOption(opt, "type") && keys:
			o.Kind = unicode15.ToLower(string(arg))
		default:
			r.Error(command.ErrSyntax)
			return o, false
		}
	}
	return o, true
}

// Matches applies the MATCH filter.
func (o *ScanOptions) Matches(name string) bool {
	return o.pattern == nil || strings.HasSuffix(name, o.suffix) && glob.Match(o.pattern, name, false)
}

// literalSuffix returns plain bytes with which a pattern ends, such as ":lock" for "user:*:lock". Comparing those is
// much faster than trying the star at each position.
func literalSuffix(pattern []byte) string {
	if bytes.IndexByte(pattern, '[') >= 0 { // A class without a closing bracket reaches to the end.
		return ""
	}
	return store.UnsafeString(pattern[bytes.LastIndexAny(pattern, `*?\`)+1:])
}

// PageSize returns COUNT, clamped to fit an int.
func (o *ScanOptions) PageSize() int { return int(min(o.Count, math.MaxInt32)) }

// ParseCursor parses a cursor like Redis, which uses strtoul: a sign is allowed, the empty string is 0, and a NUL ends
// the number.
func ParseCursor(s []byte) (uint64, bool) {
	s, _, _ = bytes.Cut(s, []byte{0})
	if len(s) == 0 {
		return 0, true
	}
	neg := s[0] == '-'
	if neg || s[0] == '+' {
		s = s[1:]
	}
	n, err := strconv.ParseUint(store.UnsafeString(s), 10, 64)
	if neg {
		n = -n
	}
	return n, err == nil
}

const presizeNamesMin = 10_000

// ReplyNames writes an array of bulk strings.
func ReplyNames(names []string, r command.Reply) {
	r.Array(len(names))
	if r, ok := r.(command.Presizer); ok && len(names) >= presizeNamesMin {
		r.ExpectBulks(names)
	}
	for _, n := range names {
		r.BulkString(n)
	}
}

// listedNamesMax is the most names that ReplyManyNames keeps in a list.
const listedNamesMax = 100_000

// ReplyManyNames is ReplyNames for the names that search finds, which must be the same at each call. If they are many,
// it counts them and searches again. A list of millions would be as large as the reply, and the garbage collector
// would have to follow each of its pointers.
func ReplyManyNames(r command.Reply, search func(found func(name string))) {
	var first []string
	count, bytes := 0, 0
	search(func(name string) {
		count++
		bytes += bulkBytes(name)
		if count <= listedNamesMax {
			first = append(first, name)
		}
	})
	if count == len(first) {
		ReplyNames(first, r)
		return
	}
	r.Array(count)
	if r, ok := r.(interface{ ExpectBytes(n int) }); ok {
		r.ExpectBytes(bytes)
	}
	search(r.BulkString)
}

// bulkBytes returns the size of s in a reply.
func bulkBytes(s string) int {
	n := len(s) + len("$0\r\n\r\n")
	for rest := len(s); rest >= 10; rest /= 10 {
		n++
	}
	return n
}
