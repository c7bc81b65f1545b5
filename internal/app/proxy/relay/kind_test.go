package relay

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/pinned"
)

var kindNames = map[kind]string{
	kindRead: "read", kindQuery: "query", kindWrite: "write", kindMulti: "multi", kindSetting: "setting",
	kindOnce: "once", kindUnknown: "unknown", kindExec: "exec", kindControl: "control", kindQuit: "quit",
	kindSubscription: "subscription", kindOpaque: "opaque", kindLink: "link",
	kindBlockingRead: "blocking-read", kindBlockingWrite: "blocking-write",
}

func kindOfWords(table *command.Table, words ...string) string {
	return kindNames[classify(table, respclient.AppendCommand(nil, words...)).kind]
}

// The calls have no arguments, so those of the state machine do not block.
//
//test:pin
func TestKindsArePinned(t *testing.T) {
	pinned.Commands(t, "testdata/kinds.txt", table(), func(spec *command.Spec) string {
		return kindOfWords(table(), strings.Split(spec.Name, "|")...)
	})
}

func TestWhatNobodyHasClassifiedIsNotSentAgain(t *testing.T) {
	newer := command.NewTable()
	newer.Add(&command.Spec{Name: "novel", Arity: 1})
	for _, tc := range [][2]string{
		{kindOfWords(newer, "NOVEL"), "once"},
		{kindOfWords(table(), "NOVEL"), "unknown"},
		{kindOfWords(table(), "XGROUP", "NOVEL"), "unknown"},
		{kindOfWords(table(), "CONFIG", "NOVEL"), "once"},
	} {
		if tc[0] != tc[1] {
			t.Errorf("got %s, want %s", tc[0], tc[1])
		}
	}
}

func TestEveryTimeoutHasItsPlace(t *testing.T) {
	calls := map[string]string{
		"blpop": "7 T", "brpop": "7 7 T", "brpoplpush": "7 7 T", "blmove": "7 7 LEFT LEFT T", "blmpop": "T 1 7 LEFT",
		"blmovem": "7 7 LEFT LEFT T", "bzpopmin": "7 T", "bzpopmax": "7 T", "bzmpop": "T 1 7 MIN",
		"xread": "BLOCK 7 COUNT 7 block T STREAMS block 7", "xreadgroup": "BLOCK T GROUP block 7 STREAMS 7 >",
		"feed|read": "streams $ BLOCK T COUNT 7",
	}
	for spec := range table().Each {
		if spec.Timeout == nil {
			continue
		}
		call := strings.Replace(spec.Name, "|", " ", 1) + " " + calls[spec.Name] + " "
		raw := respclient.AppendCommand(nil, strings.Fields(strings.Replace(call, " T ", " 7 ", 1))...)
		const want = 1500 * time.Millisecond
		if got, _ := timeoutOf(spec, withTimeout(spec, raw, want)); got != want {
			t.Errorf("%s waits for %v", call, got)
		}
	}
}
