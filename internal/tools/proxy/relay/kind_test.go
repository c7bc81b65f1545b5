package relay

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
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
func TestKindsArePinned(t *testing.T) {
	pinned.Commands(t, "testdata/kinds.txt", table(), func(spec *command.Spec) string {
		return kindOfWords(table(), strings.Split(spec.Name, "|")...)
	})
}
