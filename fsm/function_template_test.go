package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// libraryOf returns a library whose functions f0, f1 and so on change its local variables.
func libraryOf(functions int) string {
	var b strings.Builder
	b.WriteString("#!lua name=lib\nlocal calls, seen = 0, {}\n")
	for i := range functions {
		fmt.Fprintf(&b, "redis.register_function('f%d', function() calls = calls + 1 seen[#seen + 1] = 1 return calls + #seen end)\n", i)
	}
	return b.String()
}

func TestCallDoesNotPayForOtherFunctions(t *testing.T) {
	for _, room := range []int64{0, 8 << 20} {
		allocations := func(functions int) float64 {
			m := withRoom(t, room)
			call(t, m, "FUNCTION", "LOAD", libraryOf(functions))
			return testing.AllocsPerRun(20, func() {
				if got := call(t, m, "FCALL", "F0", "0"); got.Int != 2 {
					t.Fatalf("a call has seen an earlier one: %+v", got)
				}
			})
		}
		if one, many := allocations(1), allocations(500); many > one+100 {
			t.Errorf("with %d bytes of room, a call allocates %v times among 500 functions, and %v times alone", room, many, one)
		}
	}
}

// A node that remembers a library's top level must agree with one that does not, also at the edge of the budget.
func TestRememberedLibraryGivesTheSameReplies(t *testing.T) {
	const library = "#!lua name=lib\nlocal t = {} for i = 1, 2000 do t[i] = {i} end\n" +
		"redis.register_function('f', function(_, args) return #t + #('x'):rep(args[1]) end)"
	warm, cold := withRoom(t, 0), withRoom(t, 0)
	for _, m := range []*machine{warm, cold} {
		call(t, m, "FUNCTION", "LOAD", library)
	}
	failures, calls := 0, 0
	for _, room := range []int64{8 << 20, 1 << 20, 400 << 10, 100 << 10} {
		for _, m := range []*machine{warm, cold} {
			applyNext(t, m, budgetEntry(t, m.Memory()+room))
		}
		for size := 1; size < 2<<20; size += 100_003 {
			call(t, cold, "SCRIPT", "FLUSH")
			got, want := call(t, warm, "FCALL", "f", "0", fmt.Sprint(size)), call(t, cold, "FCALL", "f", "0", fmt.Sprint(size))
			if got.Text() != want.Text() {
				t.Errorf("%d bytes in a room of %d: got %s, want %s", size, room, got.Text(), want.Text())
			}
			calls++
			if want.IsError() {
				failures++
			}
		}
	}
	if failures == 0 || failures == calls {
		t.Errorf("%d of %d calls have failed", failures, calls)
	}
}
