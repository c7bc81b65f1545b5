package fsm

import (
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// The names and order of the events are those of redis-server.
func TestListEvents(t *testing.T) {
	testEvents(t, command.EventList|command.EventGeneric, []eventCase{
		{"LPUSH l a b c", "lpush l"},
		{"LPUSHX l d", "lpush l"},
		{"RPUSHX l d", "rpush l"},
		{"RPUSHX none d", ""},
		{"LPOP l 0", ""},
		{"LPOP l 2", "lpop l"},
		{"RPOP l 100", "rpop l, del l"},
		{"LPOP l", ""},
		{"RPUSH l a b c d e", "rpush l"},
		{"LSET l 0 a", "lset l"},
		{"LSET l 9 a", ""},
		{"LTRIM l 0 -1", "ltrim l"},
		{"LTRIM none 0 -1", ""},
		{"LREM l 0 a", "lrem l"},
		{"LREM l 0 a", ""},
		{"LINSERT l BEFORE b z", "linsert l"},
		{"LINSERT l BEFORE none z", ""},
		{"LTRIM l 5 1", "ltrim l, del l"},
		{"RPUSH l a", "rpush l"},
		{"LREM l 0 a", "lrem l, del l"},
		{"RPUSH l a", "rpush l"},
		{"LMOVE l l LEFT RIGHT", "rpush l, lpop l"},
		{"LMOVE l m LEFT RIGHT", "rpush m, lpop l, del l"},
		{"LMOVE m m LEFT LEFT", "lpush m, lpop m"},
		{"RPUSH m b c", "rpush m"},
		{"RPOPLPUSH m l", "lpush l, rpop m"},
		{"RPOPLPUSH m m", "lpush m, rpop m"},
		{"RPOPLPUSH none m", ""},
		{"LMPOP 3 none m l RIGHT", "rpop m"},
		{"LMPOP 3 none m l LEFT COUNT 10", "lpop m, del m"},
		{"LMPOP 2 none m LEFT", ""},
	})
}

// List commands invalidate a WATCH in the same cases as in Redis.
func TestWatchSeesWhatListCommandsDo(t *testing.T) {
	for line, changes := range map[string]bool{
		"LPUSH k x": true, "RPUSHX k x": true, "LPOP k": true, "RPOP k 9": true, "LPOP k 0": false, "LRANGE k 0 -1": false,
		"LSET k 0 a": true, "LSET k 9 a": false, "LTRIM k 0 -1": true, "LREM k 0 none": false, "LREM k 0 a": true,
		"LINSERT k BEFORE none x": false, "LINSERT k BEFORE a x": true, "LMOVE k k LEFT LEFT": true,
		"LMOVE k other LEFT LEFT": true, "LMOVE other k LEFT LEFT": false, "RPOPLPUSH x k": true, "RPUSHX other x": false,
		"LMPOP 2 other k LEFT": true, "LMPOP 2 x k LEFT": false,
	} {
		m := newMachine()
		execute(t, m, "RPUSH k a b")
		execute(t, m, "RPUSH x a b")
		w := m.Watch(0, words("k"), 0)
		execute(t, m, line)
		if held := m.core.WatchesHold(w); held == changes {
			t.Errorf("%s: a WATCH of k holds: %t", line, held)
		}
	}
}

// Equal lists have the same RDB encoding and MEMORY USAGE, however they were built.
func TestListEncodingIgnoresHistory(t *testing.T) {
	const n = 2000
	pushed, inserted := newMachine(), newMachine()
	for i := range n {
		execute(t, pushed, fmt.Sprint("RPUSH l ", n-i))
	}
	execute(t, inserted, "RPUSH l 1")
	execute(t, inserted, fmt.Sprint("LPUSH l ", n))
	for i := 2; i < n; i++ { // insert after the head, so that chunks are split
		execute(t, inserted, fmt.Sprint("LINSERT l BEFORE ", i-1, " ", i))
	}
	encoded := func(m *machine) string {
		it := itemOf(m, "l")
		return string(encodeRDB(it.Value().Obj.(*store.List)))
	}
	if encoded(pushed) != encoded(inserted) {
		t.Error("the encodings differ")
	}
	for _, line := range []string{"MEMORY USAGE l", "MEMORY USAGE l SAMPLES 0"} {
		if a, b := execute(t, pushed, line), execute(t, inserted, line); a != b {
			t.Errorf("%s: %s and %s", line, a, b)
		}
	}
}
