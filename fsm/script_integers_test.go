package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/command/syntax"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/intargs"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/pinned"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestScriptsPassWholeNumbersAsIntegers(t *testing.T) {
	m := atLevel(t, release.Level060)
	eval := func(args string) string {
		v := call(t, m, "EVAL", "local zero = -ARGV[1] return redis.call("+args+")", "0", "0")
		if v.IsError() {
			return v.Str
		}
		return strings.Join(v.Flat(), " ")
	}
	testenv.Contains(t, eval(`'INCRBY', 'n', zero`), "not an integer")
	applyNext(t, m, levelEntry(release.Level070))
	for _, c := range [][2]string{
		{`'INCRBY', 'n', zero`, "0"},
		{`'INCRBY', 'n', 1e18`, "1000000000000000000"},
		{`'HINCRBY', zero, zero, zero`, "0"},
		{`'HGETALL', '-0'`, "-0 0"},
		{`'RPUSH', 'l', zero, 1e18, 19.99, 0`, "4"},
		{`'LRANGE', 'l', zero, -1`, "-0 1e+18 19.989999999999998 0"},
		{`'LPOS', 'l', zero, 'maxlen', zero, 'COUNT', zero`, "0"},
		{`'LREM', 'l', zero, zero`, "1"},
		{`'LINDEX', 'l', zero`, "1e+18"},
		{`'ZADD', 'z', 1, zero`, "1"},
		{`'ZRANGE', 'z', zero, zero`, "-0"},
		{`'ZRANGEBYSCORE', 'z', 0, 1, 'LIMIT', zero, 1, 'WITHSCORES'`, "-0 1"},
		{`'ZINTERCARD', 2, 'z', 'z', 'LIMIT', zero`, "1"},
		{`'BITFIELD', 'b', 'GET', 'u8', zero, 'OVERFLOW', 'SAT', 'INCRBY', 'u8', zero, zero`, "0 0"},
		{`'XADD', 's', 'MAXLEN', '=', zero, '1-1', 'f', 'v'`, "1-1"},
		{`'XADD', 's', 'MAXLEN', 5, '2-1', 'limit', zero`, "2-1"},
		{`'XRANGE', 's', zero, '+'`, "2-1 limit -0"},
		{`'XGROUP', 'CREATE', 's', 'g', zero, 'ENTRIESREAD', zero`, "OK"},
		{`'TS.ADD', 't', zero, 1, 'RETENTION', zero, 'LABELS', 'a', 'b', 'retention', zero`, "0"},
		{`'ZRANGESTORE', 'y', 'z', zero, zero`, "1"},
		{`'SELECT', zero`, "OK"},
	} {
		if got := eval(c[0]); got != c[1] {
			t.Errorf("%s gives %q, want %q", c[0], got, c[1])
		}
	}
	testenv.Contains(t, eval(`'TS.INFO', 't'`), "retention -0")
	testenv.Contains(t, eval(`'INCRBY', 'n', '-0'`), "not an integer")
}

// A change of a command's syntax must not change what scripts do at a released level.
//
//test:pin
func TestIntegersOfCommandsArePinned(t *testing.T) {
	pinned.Commands(t, "testdata/integers.txt", testTable(), func(s *command.Spec) string {
		return fmt.Sprint(integerNames(s.Name, syntax.Arguments(s.Syntax)))
	})
}

func integerNames(name string, args []syntax.Argument) (names []string) {
	for i := range args {
		if intargs.IsInteger(name, &args[i]) {
			names = append(names, args[i].Name)
		}
		names = slices.Concat(names, integerNames(name, args[i].Arguments))
	}
	return names
}
