package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// activity lists the consumers of group g of stream s, with their seen and active times relative to base.
func activity(m *machine, base int64) (text string) {
	for c := range itemOf(m, "s").Value().Obj.(*store.Stream).Group([]byte("g")).Consumers() {
		text += fmt.Sprint(c.Name, " ", c.Seen > base, " ", c.Active > base, " ", c.Active < 0, ";")
	}
	return text
}

func TestPollingKeepsAConsumerSeen(t *testing.T) {
	r := newReplicas(t)
	r.run("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
	r.run("XADD", "s", "*", "a", "1")
	r.run("XREADGROUP", "GROUP", "g", "old", "STREAMS", "s", ">")
	base := r.m[0].Now()
	r.now += 5000
	r.run("XREADGROUP", "GROUP", "g", "old", "STREAMS", "s", ">")
	r.run("XAUTOCLAIM", "s", "g", "new", "60000", "0")
	const want = "new true false true;old true false false;"
	for _, m := range []*machine{r.m[0], restored(t, snapshotBytes(t, r.m[0].Snapshot()))} {
		if got := activity(m, base); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	r.run("XAUTOCLAIM", "s", "g", "new", "0", "0")
	if got := activity(r.m[0], base); !strings.HasPrefix(got, "new true true false;") {
		t.Errorf("after a claim: %s", got)
	}
	r.agree()
}

// Until the upgrade is final, a node must do what those of the older build do.
func TestRedis8WaitsForItsLevel(t *testing.T) {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "c", Databases: 1, Level: release.LevelDocuments})))
	call(t, m, "XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
	call(t, m, "XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
	call(t, m, "XAUTOCLAIM", "s", "g", "c", "0", "0")
	if got := activity(m, 0); got != "" {
		t.Errorf("consumers: %s", got)
	}
	for want, args := range map[string][]string{
		"not allowed from script": {"EVAL", "return redis.call('blpop', 'l', 0)", "0"},
		"all nodes are upgraded":  {"setuser", "u", "resetchannels", "(+get alldbs)"},
	} {
		if got := call(t, m, args...).Str; !strings.Contains(got, want) {
			t.Errorf("%s: %s", args, got)
		}
	}
}
