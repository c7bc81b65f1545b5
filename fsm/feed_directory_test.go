package fsm

import (
	"reflect"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
)

func TestFeedDefinitionsAreCopied(t *testing.T) {
	first := newFed(t, "PREFIX 2 b a DB 1 OLD NOVALUES WHOLE 7 MAXBYTES 1mb MAXAGE 9 ONFULL REFUSE SCANRATE 5")
	other := newFed(t, "PREFIX 1 outdated")
	follow := func(wantRecords string) {
		t.Helper()
		want := first.m.FeedDirectory().Commands()
		other.do(strings.Join(want[0], " "))
		if got := other.m.FeedDirectory().Commands(); !reflect.DeepEqual(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := strings.Join(other.read("op"), " "); got != wantRecords {
			t.Errorf("records %q, want %q", got, wantRecords)
		}
	}
	follow("")
	other.expect("FEED CREATE f PREFIX 2 a b DB 1 OLD NOVALUES WHOLE 7 MAXBYTES 1mb MAXAGE 9 ONFULL REFUSE SCANRATE 5", "exists already")
	other.expect("FEED CREATE f", "with other options")
	first.do("FEED SCAN f")
	follow("scan-begin")
	first.do("FEED ALTER f NOOLD")
	follow("")
	other.do("FEED DROP f")
	other.last = "0"
	follow("scan-begin") // A shard with keys that has missed FEED CREATE must make up for the scan too.
	other.expect("FEED _APPLY f soon", "ERR")
}

func TestOversizedFeedsAreRefusedAlone(t *testing.T) {
	f := newFed(t, "MAXBYTES 1mb")
	var body []byte
	var want []string
	for _, c := range [][2]string{
		{"SET feed v", ""},
		{"FEED CREATE f", ""}, // It gets BUSYFEED.
		{"FEED CREATE large MAXBYTES 4mb", "FEED _OOM"},
		{"feed create a MAXBYTES 1mb", ""},
		{"FEED ALTER a MAXBYTES 9mb", "FEED _OOM"},
		{"FEED ALTER f MAXBYTES 2mb", ""},
		{"FEED _APPLY b 0 MAXBYTES 2mb", "FEED _OOM"}, // The earlier calls have left 1mb.
		{"FEED ALTER f MAXBYTES 64kb", ""},
		{"FEED DROP f", ""},
		{"FEED CREATE f MAXBYTES 9mb", "FEED _OOM"},
	} {
		body = command.AppendCall(body, 0, splitWords(c[0]))
		if c[1] == "" {
			c[1] = c[0]
		}
		want = append(want, c[1])
	}
	var units command.UnitReader
	body, _ = f.m.FeedDirectory().Admit(body, 3<<20, nil)
	units.Reset(body)
	for _, line := range want {
		if got := units.Next().Calls[0].Args; !reflect.DeepEqual(got, splitWords(line)) {
			t.Errorf("got %q, want %s", got, line)
		}
	}
	f.expect("FEED _OOM", "OOM")
}
