package transaction

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

// versions gives all keys the same version, and holds only if told so.
type versions struct {
	current uint64
	hold    bool
}

func (v versions) WatchesHold([]command.Watch) bool { return v.hold }

func (v versions) Watch(db int, keys [][]byte) (watches []command.Watch) {
	for _, k := range keys {
		watches = append(watches, command.Watch{DB: db, Key: k, Version: v.current})
	}
	return watches
}

func TestQueueCopiesItsCalls(t *testing.T) {
	var q Queue
	spec, args := &command.Spec{Name: "set", Flags: command.Write}, words("set k v")
	foreseen := q.BytesWith(spec, args)
	q.Add(spec, args)
	args[1][0] = 'x'
	if got := string(bytes.Join(q.Calls[0].Args, nil)); got != "setkv" {
		t.Errorf("the queue holds %q", got)
	}
	if !q.Has(command.Write) || q.Has(command.DenyOOM) || q.BytesWith(spec, args) != foreseen+CallBytes(spec, args) {
		t.Errorf("%+v", q)
	}
}

func TestWatchKeepsFirstVersionsWithinOneEntry(t *testing.T) {
	var q Queue
	limits := writes.Limits{EntryBytesMax: 2 * (watchOverheadBytes + 1)}
	if text := q.Watch(versions{current: 1}, limits, 0, words("a")) +
		q.Watch(versions{current: 2}, limits, 0, words("a b")); text != "" {
		t.Fatal(text)
	}
	testenv.Contains(t, q.Watch(versions{}, limits, 1, words("a")), "raft-max-entry-bytes")
	if len(q.Watches) != 2 || q.Watches[0].Version != 1 || q.Watches[1].Version != 2 {
		t.Errorf("%+v", q.Watches)
	}
	if !Broken(versions{current: 2}, q.Watches) || Broken(versions{current: 2}, q.Watches[1:]) {
		t.Error("only another version breaks a watch")
	}
	q.Unwatch()
	if q.Watch(versions{}, limits, 1, words("a")) != "" {
		t.Error("UNWATCH has left no room")
	}
}
