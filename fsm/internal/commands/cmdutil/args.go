package cmdutil

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Redis uses these errors in commands of several types.
const (
	ErrNumKeys       = "ERR numkeys should be greater than 0"
	ErrCount         = "ERR count should be greater than 0"
	ErrNegativeCount = engine.ErrValueRange + ", must be positive"
	ErrNegativeLimit = "ERR LIMIT can't be negative"
	ErrDumpChecksum  = "ERR DUMP payload version or checksum are wrong"
)

// ErrSubcommandArgs returns the error for a subcommand with invalid options.
func ErrSubcommandArgs(c *command.Call) string {
	container, _, _ := strings.Cut(c.Spec.Name, "|")
	return "ERR unknown subcommand or wrong number of arguments for '" + string(c.Args[1]) + "'. Try " +
		unicode15.ToUpper(container) + " HELP."
}

// CountArg parses an integer. It replies errText if the integer is malformed or below least.
func CountArg(arg []byte, least int64, errText string, r command.Reply) (n int64, ok bool) {
	if n, ok = command.ParseInt(arg); !ok || n < least {
		r.Error(errText)
		return 0, false
	}
	return n, true
}

// IntAtLeast parses an integer. It replies the standard error if it is malformed, and errText if it is below least.
func IntAtLeast(arg []byte, least int64, errText string, r command.Reply) (n int64, ok bool) {
	if n, ok = engine.IntArg(arg, r); ok && n < least {
		r.Error(errText)
		return 0, false
	}
	return n, ok
}

// IntPair parses two integers, such as a start and an end or an offset and a count.
func IntPair(first, second []byte, r command.Reply) (a, b int64, ok bool) {
	if a, ok = engine.IntArg(first, r); ok {
		b, ok = engine.IntArg(second, r)
	}
	return a, b, ok
}

// MultiPop holds the arguments of LMPOP, ZMPOP and their blocking variants.
type MultiPop struct {
	Keys  [][]byte
	Back  bool // RIGHT or MAX
	Count int64
}

// ParseMultiPop parses "numkeys key... front|back [COUNT count]", where front and back name the two ends.
func ParseMultiPop(args [][]byte, front, back string, r command.Reply) (p MultiPop, ok bool) {
	n, ok := CountArg(args[0], 1, ErrNumKeys, r)
	if !ok {
		return p, false
	}
	if n > int64(len(args)-2) || !engine.IsOption(args[1+n], front) && !engine.IsOption(args[1+n], back) {
		r.Error(command.ErrSyntax)
		return p, false
	}
	p = MultiPop{Keys: args[1 : 1+n], Back: engine.IsOption(args[1+n], back), Count: 1}
	if args = args[2+n:]; len(args) >= 2 && engine.IsOption(args[0], "count") {
		if p.Count, ok = CountArg(args[1], 1, ErrCount, r); !ok {
			return p, false
		}
		args = args[2:]
	}
	if len(args) > 0 {
		r.Error(command.ErrSyntax)
	}
	return p, len(args) == 0
}

// BeginScan looks up the collection of HSCAN, SSCAN or ZSCAN and parses the options, of which namesOnly is the one that
// omits values. As in Redis, a missing key gets an empty page without the options being checked.
func BeginScan[T store.Collection](tx *engine.Tx, c *command.Call, namesOnly string, r command.Reply) (
	coll T, o engine.ScanOptions, ok bool,
) {
	cursor, ok := ParseCursor(tx, c.Args[2])
	if !ok {
		r.Error(engine.ErrCursor)
		return coll, o, false
	}
	if coll, ok = engine.FindOr[T](tx, c.Args[1], r, func() { ReplyScan(0, nil, r) }); ok {
		o, ok = engine.ParseScanOptions(c.Args[3:], false, namesOnly, r)
		o.Cursor = cursor
		ok = ok && tx.AffordElements(coll, min(o.PageSize(), coll.Size()), engine.ElementSteps)
	}
	return coll, o, ok
}

// ReplyScan writes the next cursor and one page of a scan.
func ReplyScan(next uint64, page []string, r command.Reply) {
	r.Array(2)
	r.BulkString(strconv.FormatUint(next, 10))
	engine.ReplyNames(page, r)
}

// ParseCursor is engine.ParseCursor, but skips leading spaces as Redis 8 does.
func ParseCursor(tx *engine.Tx, arg []byte) (uint64, bool) {
	if number := bytes.TrimLeft(arg, " \t\n\v\f\r"); len(number) > 0 && tx.HasLevel(release.Level070) {
		arg = number
	}
	return engine.ParseCursor(arg)
}

// NoOpWithoutSource describes a pop or a move that changes nothing if the key in its first argument is absent.
var NoOpWithoutSource = engine.NoOp{Keys: func(args [][]byte) [][]byte { return args[1:2] }}

// NoOpWithoutSources describes LMPOP or ZMPOP, which change nothing if all their keys are absent. front and back are as
// for ParseMultiPop.
func NoOpWithoutSources(front, back string) engine.NoOp {
	return engine.NoOp{Keys: func(args [][]byte) [][]byte {
		p, _ := ParseMultiPop(args[1:], front, back, command.Discard)
		return p.Keys
	}}
}
