package revert

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
)

// No key comes or goes here, so only a move of elements counts.
func TestQueuesAreToldFromJournals(t *testing.T) {
	for write, want := range map[string]string{
		"HSET job:1 f v; LREM wait 0 1; ZADD urgent 5 1":           "urgent wait",
		"zrem delayed 1; lpush wait 1; xadd events * f v":          "delayed wait",
		"RPOP wait; INCR done":                                     "wait",
		"RPOP alone":                                               "",
		"INCR account:1; RPUSH journal paid; LTRIM journal -99 -1": "",
		"INCR account:1; ZADD recent 7 account:1":                  "",
	} {
		var l listings
		var keys []fsm.ChangedKey
		var changes batch
		for call := range strings.SplitSeq(write, ";") {
			args := bytes.Fields([]byte(call))
			key := fsm.ChangedKey{Name: string(args[1])}
			l.note(&fsm.Effect{Args: args, Keys: []fsm.ChangedKey{key}})
			keys = append(keys, key)
			changes = append(changes, &change{ChangedKey: key})
		}
		l.endWrite(keys)
		if got := strings.Join(slices.Sorted(maps.Keys(l.of(changes))), " "); got != want {
			t.Errorf("%s: got %q, want %q", write, got, want)
		}
	}
}
