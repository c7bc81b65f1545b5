package fsm

import (
	"slices"
	"testing"
)

func TestForEachKey(t *testing.T) {
	m := newMachine()
	for _, line := range []string{"HSET h f v", "PEXPIREAT h 99999999999999", "MOVE h 3", "SET s v", "RPUSH l a b"} {
		execute(t, m, line)
	}
	var got []KeyInfo
	m.ForEachKey(func(k KeyInfo) {
		if k.Bytes <= 0 {
			t.Errorf("%+v", k)
		}
		k.Bytes = 0
		got = append(got, k)
	})
	for _, want := range []KeyInfo{{0, "s", "string", 0, 0}, {0, "l", "list", 0, 0}, {3, "h", "hash", 99999999999999, 0}} {
		if !slices.Contains(got, want) {
			t.Errorf("%+v is not in %+v", want, got)
		}
	}
	if len(got) != 3 {
		t.Errorf("%+v", got)
	}
}
