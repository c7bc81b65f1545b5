package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The log time of the shard with the tag a is a year ahead, and that of the one with b is right.
func TestExtractDeadlinesOfAShardThatIsAhead(t *testing.T) {
	const year, hour = 365 * 24 * 3_600_000, 3_600_000
	shard := func(tag string, owned slots.Set, logTime int64) []byte {
		m := machineAt(t, LevelNewest)
		for _, args := range [][]string{
			{"SET", tag + "key", "v", "EX", "3600"},
			{"HSETEX", tag + "hash", "EX", "3600", "FIELDS", "1", "f", "v"},
			{"XADD", tag + "jobs", "1-1", "f", "v"},
			{"XGROUP", "CREATE", tag + "jobs", "g", "0"},
			{"XREADGROUP", "GROUP", "g", "c", "STREAMS", tag + "jobs", ">"},
		} {
			mustApply(t, m, m.Index()+1, entryOf(logTime, 0, args))
		}
		var file bytes.Buffer
		testenv.Must(t, m.Snapshot().WriteBackup(&file, BackupMeta{Cluster: "c", Slots: &owned}))
		return file.Bytes()
	}
	ahead := shard("{a}", slots.Range(8000, slots.Count-1), testTime+year)
	right := shard("{b}", slots.Range(0, 7999), testTime)
	var merged bytes.Buffer
	_, err := MergeBackups(&merged, openBackups(t, ahead, right))
	testenv.Must(t, err)

	const now = testTime + 5000
	for _, c := range []struct {
		tag                 string
		shift               bool
		deadline, delivered int64
	}{
		{"{a}", true, now + hour, now},
		{"{b}", true, now + hour, testTime},
		{"{a}", false, testTime + year + hour, testTime + year},
		{"{b}", false, testTime + hour, testTime},
	} {
		var file bytes.Buffer
		e := Extract{Moment: testTime, Now: now, Shift: c.shift}
		n, err := loadBackup(t, merged.Bytes()).WriteExtract(&file, e, openBackups(t, merged.Bytes())[0].Meta)
		testenv.Must(t, err)
		if n != (Extracted{Keys: 6, Expiring: 2}) {
			t.Errorf("%+v: %+v", c, n)
		}
		m := loadBackup(t, file.Bytes())
		m.setLevel(LevelNewest)
		if got := call(t, m, "PEXPIRETIME", c.tag+"key").Int; got != c.deadline {
			t.Errorf("%+v: the key's deadline is %d", c, got)
		}
		if got := call(t, m, "HPEXPIRETIME", c.tag+"hash", "FIELDS", "1", "f").Elems[0].Int; got != c.deadline {
			t.Errorf("%+v: the field's deadline is %d", c, got)
		}
		info := fmt.Sprint(call(t, m, "XINFO", "STREAM", c.tag+"jobs", "FULL"))
		if times := strings.Count(info, fmt.Sprint(c.delivered)); times != 3 {
			t.Errorf("%+v: want that time for the entry in both lists, and for the consumer: %s", c, info)
		}
	}
}
