package fsm

import (
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// saddMany adds 1000 members to the key s.
func saddMany(t *testing.T, m *machine) (members []string) {
	call := []string{"SADD", "s"}
	for i := range 1000 {
		members = append(members, "m"+strconv.Itoa(i))
	}
	mustApply(t, m, m.Index()+1, entryOf(testTime, 0, append(call, members...)))
	return members
}

// SSCAN returns every member, in pages of the requested size.
func TestSScanPages(t *testing.T) {
	m := newMachine()
	members := saddMany(t, m)
	seen, pages, cursor := map[string]bool{}, 0, "0"
	for pages == 0 || cursor != "0" {
		page := call(t, m, "SSCAN", "s", cursor, "COUNT", "20")
		cursor = page.Elems[0].Str
		for _, e := range page.Elems[1].Elems {
			seen[e.Str] = true
		}
		pages++
	}
	if len(seen) != len(members) || pages != 50 {
		t.Errorf("%d members in %d pages", len(seen), pages)
	}
}

// SRANDMEMBER is roughly uniform, and a positive count returns distinct members.
func TestRandomMembers(t *testing.T) {
	m := newMachine()
	mustApply(t, m, 1, entryOf(testTime, 0, []string{"SADD", "s", "a", "b", "c", "d", "1", "2", "3", "4"}))
	chosen := map[string]int{}
	for range 500 {
		few := call(t, m, "SRANDMEMBER", "s", "3").Strings()
		slices.Sort(few)
		if len(slices.Compact(few)) != 3 {
			t.Fatalf("%q", few)
		}
		for _, member := range append(few, call(t, m, "SRANDMEMBER", "s").Str) {
			chosen[member]++
		}
	}
	for _, member := range call(t, m, "SRANDMEMBER", "s", "-2000").Strings() {
		chosen[member]++
	}
	if len(chosen) != 8 {
		t.Errorf("%v", chosen)
	}
	for member, n := range chosen { // 500 each, give or take 21
		if n < 400 || n > 600 {
			t.Errorf("%s was chosen %d times of 4000", member, n)
		}
	}
	for count, want := range map[string]string{"-16777217": "-" + engine.ErrValueRange, "-9223372036854775807": "-" + engine.ErrValueRange} {
		if got := call(t, m, "SRANDMEMBER", "s", count); "-"+got.Str != want {
			t.Errorf("SRANDMEMBER s %s: %+v", count, got)
		}
	}
}

func TestPopTakesEachOnce(t *testing.T) {
	m := newMachine()
	members := saddMany(t, m)
	var popped []string
	for _, count := range []string{"1", "700", "0", "250", "40", "100"} {
		popped = append(popped, call(t, m, "SPOP", "s", count).Strings()...)
		if left := call(t, m, "SCARD", "s").Int; int(left) != len(members)-len(popped) {
			t.Fatalf("%d are left after %d", left, len(popped))
		}
	}
	if slices.IsSorted(popped) {
		t.Error("they came in order")
	}
	slices.Sort(popped)
	slices.Sort(members)
	if !slices.Equal(popped, members) {
		t.Errorf("%d were popped", len(popped))
	}
}

func TestSetEvents(t *testing.T) {
	testEvents(t, command.EventSet|command.EventGeneric|command.EventList, []eventCase{
		{"SADD a 1 2 3", "sadd a"},
		{"SADD a 1", ""},
		{"SREM a 9", ""},
		{"SREM a 1", "srem a"},
		{"SREM a 2 3", "srem a, del a"},
		{"SADD a 1 2 3", "sadd a"},
		{"SADD b 2", "sadd b"},
		{"SMOVE a b 1", "srem a, sadd b"},
		{"SMOVE a b 2", "srem a"},
		{"SMOVE a b 3", "srem a, del a, sadd b"},
		{"SMOVE b b 3", ""},
		{"SUNIONSTORE c b", "sunionstore c"},
		{"SINTERSTORE c b", "sinterstore c"},
		{"SDIFFSTORE c b a", "sdiffstore c"},
		{"SDIFFSTORE c b b", "del c"},
		{"SINTERSTORE c nokey", ""},
		{"SPOP b 0", ""},
		{"SPOP b", "spop b"},
		{"SPOP b 1", "spop b"},
		{"SPOP b", "spop b, del b"},
		{"SADD b 1 2", "sadd b"},
		{"SPOP b 5", "spop b, del b"},
		{"SPOP b 5", ""},
	})
}
