package pitr

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// changesOf returns the commands or causes in the history of the key k, and how many are earlier.
func changesOf(t *testing.T, n *archivetest.Node, limit int) (string, int) {
	t.Helper()
	h, err := archived(t, n).History(t.Context(), 0, "k", Query{Limit: limit})
	testenv.Must(t, err)
	var lines []string
	for _, c := range h.Changes {
		lines = append(lines, c.Cause+strings.Trim(fmt.Sprint(c.Command), "[]"))
	}
	return strings.Join(lines, "; "), h.Earlier
}

func TestHistoryHasOnlyChanges(t *testing.T) {
	// The commands that begin with a minus leave the key k of database 0 as it is.
	for _, script := range []string{
		"SET k 1; -SWAPDB 1 2; -SWAPDB 0 0; SWAPDB 0 1; -SWAPDB 0 2; SWAPDB 1 0",
		"SET k 1; -COPY k k DB 1; -SWAPDB 0 1",
		"-FLUSHALL; -SET other 1; -FLUSHDB; SET k 1; FLUSHDB; -FLUSHDB; SET k 2; FLUSHALL; -FLUSHALL ASYNC",
		"-DEL k; SET k x; -INCR k; -LPUSH k 1; -SETNX k y; -PERSIST k; -RENAME k k; -SET k x; SET k x EX 9; SET k x",
		"HSET k f 1; -HSET k f 1; -HDEL k g; -HINCRBY k f 0; HEXPIRE k 99 FIELDS 1 f; HPERSIST k FIELDS 1 f",
		"RPUSH k a; -LTRIM k 0 -1; -LSET k 0 a; -LMOVE k k LEFT RIGHT; LSET k 0 b",
		"XADD k 1 f v; -XADD k 1 f v; -XTRIM k MAXLEN 5; XDEL k 1; -XDEL k 1",
		"TS.CREATE k; -TS.CREATE sums; TS.CREATERULE k sums AGGREGATION sum 9; TS.ALTER k LABELS a b; TS.DELETERULE k sums",
	} {
		all := strings.Split(script, "; ")
		want := strings.Join(slices.DeleteFunc(slices.Clone(all), func(line string) bool { return line[0] == '-' }), "; ")
		apart, together := newNode(firstID), newNode(firstID)
		for i := range all {
			all[i] = strings.TrimPrefix(all[i], "-")
			apart.Do(all[i])
		}
		together.Do(all...)
		for _, n := range []*archivetest.Node{apart, together} {
			if got, earlier := changesOf(t, n, 0); got != want || earlier != 0 {
				t.Errorf("%s, in %d entries: got %s, and %d earlier", script, n.Applied(), got, earlier)
			}
		}
	}
}

func TestHistoryOfTransactionsAndOfChangesWithoutACommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(firstID)
		transaction := func(lines ...string) {
			var calls []command.Call
			for _, line := range lines {
				calls = append(calls, command.Call{Args: words(line)})
			}
			n.Append(fsm.EntryCalls, command.AppendTxn(nil, nil, calls))
		}
		transaction("FLUSHALL", "SET k 1", "SWAPDB 1 2")
		n.Append(fsm.EntryCalls, command.AppendCall(nil, 1, words("FLUSHDB")))
		transaction("INCR k", "DECR k")
		n.Do("PEXPIRE k 5")
		pass(time.Second)
		n.Do("SET other 1")
		n.Append(fsm.EntryExpire, []byte{9, 0, 0, 0})
		n.Do("BLPOP k 0", "RPUSH k x")
		const want = "SET k 1; INCR k; DECR k; PEXPIRE k 5; expired; RPUSH k x; taken by a blocked client"
		if got, _ := changesOf(t, n, 0); got != want {
			t.Errorf("got %s", got)
		}
	})
}

func TestLimitOfAHistoryCountsChanges(t *testing.T) {
	n := newNode(firstID)
	n.Do("FLUSHALL", "SET k 1", "SET k 2", "SET k 3")
	for range 3 * widening {
		n.Do("SET k 3", "SWAPDB 1 2")
	}
	for limit, want := range map[int]string{1: "SET k 3 2", 2: "SET k 2; SET k 3 1", 3: "SET k 1; SET k 2; SET k 3 0"} {
		if got, earlier := changesOf(t, n, limit); fmt.Sprint(got, " ", earlier) != want {
			t.Errorf("limit %d: got %s, and %d earlier", limit, got, earlier)
		}
	}
}
