package resp_test

import (
	"strconv"
	"testing"
)

// A numbered read that has run outside the log is known by the write behind it, which is skipped.
func TestLongReadOfANewValueStaysOutOfTheLog(t *testing.T) {
	members := []string{"SADD", "all"}
	for i := range 60_000 {
		members = append(members, strconv.Itoa(i)+"m")
	}
	_, _, dial := startMixing(t)
	elems(t, dial(), members...)
	for _, c := range []struct{ commands, want string }{
		{"SETBIT a 160000000 1, BITCOUNT a, DEL a", "0 1 -SKIPPED"},
		{"BITOP OR b a, BITCOUNT b, DEL a b", "20000001 1 -SKIPPED"},
		{"SUNIONSTORE c all, SINTERCARD 2 c all, DEL c", "60000 60000 -SKIPPED"},
		{"SUNIONSTORE d none, SINTERCARD 2 d none, DEL d", "0 0 0"},
	} {
		openLink(t, dial()).expectMixed(3, c.commands, c.want)
	}
}
