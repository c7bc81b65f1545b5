package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// hllSeeds are valid and invalid bodies of sparse HyperLogLogs.
var hllSeeds = []string{
	"\x7f\xff", "\x7f\xf5\x84\x08", "a\x84\x80X\xcd\x88E\xa0\x84\x08", "\x7f\xfe\x00", "\x3f\x7f\xbf",
	strings.Repeat("\x83", 2984) + "\x52\x5f", strings.Repeat("\x40\x00", 16384), strings.Repeat("\x00", 16384),
	strings.Repeat("\x80\x00", 1480) + "\x74\x6f",
	"", "\x00", "\x7f\xfe", "\x7f\xfe\x40", "\x7f\xff\x00", "\x7f\xff\x7f\xff", "\x7f", "\x80", "\x7f\xff\x80",
}

// FuzzHLL runs the HyperLogLog commands on arbitrary strings. They may fail only with Redis's errors, and a string that
// was accepted must stay valid after PFADD, PFMERGE and PFDEBUG.
func FuzzHLL(f *testing.F) {
	for _, runs := range hllSeeds {
		f.Add("HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80"+runs, "a b c x y z")
		f.Add("HYLL\x01abc\x07\x00\x00\x00\x00\x00\x00\x00"+runs, strings.Repeat("a b c d e f ", 5)+"x1 x2 x3 x4")
	}
	f.Add("HYLL\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80"+strings.Repeat("\xff", 12288), "x")
	f.Add("HYLL\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80"+strings.Repeat("\x01", 12288), "x y z")
	f.Add("HYLL\x00", "x")
	f.Add("12", "x")
	m := newMachine()
	f.Fuzz(func(t *testing.T, s, elements string) {
		defer watchdog()()
		call(t, m, "DEL", "to")
		call(t, m, "SET", "k", s)
		corrupt := hllCall(t, m, "PFCOUNT", "k", "k").IsError()
		for _, args := range [][]string{
			append([]string{"PFADD", "k"}, strings.Fields(elements)...),
			{"PFCOUNT", "k"}, {"PFDEBUG", "DECODE", "k"}, {"PFDEBUG", "ENCODING", "k"},
			{"PFMERGE", "to", "k"}, {"PFADD", "to", "one", "more"}, {"PFCOUNT", "to", "k"},
			{"PFMERGE", "k"}, {"PFDEBUG", "GETREG", "k"}, {"PFDEBUG", "TODENSE", "to"}, {"PFCOUNT", "to"},
		} {
			v := hllCall(t, m, args...)
			if v.IsError() && !corrupt && args[1] != "DECODE" {
				t.Fatalf("%q: %q after the string was accepted", args, v.Str)
			}
		}
		if what := m.TakePanic(); what != "" {
			t.Fatal(what)
		}
	})
}

// hllCall runs a call and fails the test on an unexpected error.
func hllCall(t *testing.T, m *machine, args ...string) respclient.Value {
	t.Helper()
	v := call(t, m, args...)
	known := map[string]bool{
		"WRONGTYPE Key is not a valid HyperLogLog string value.": true, "INVALIDOBJ Corrupted HLL object detected": true,
		"ERR HLL encoding is not sparse": true, "ERR The specified key does not exist": true,
	}
	if v.IsError() && !known[v.Str] {
		t.Fatalf("%.100q: %q", args, v.Str)
	}
	return v
}
