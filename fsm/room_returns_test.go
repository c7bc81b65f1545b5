package fsm

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestClientsMayBlockAgain(t *testing.T) {
	for refusal, c := range map[string]struct {
		room    int64
		clients int
	}{"too many clients": {0, 1 << 16}, "OOM": {100_000, 5000}} {
		m := withRoom(t, c.room, "RPUSH jobs a")
		waiters := append(appendLine(nil, "BLPOP p 0"), bytes.Repeat(appendLine(nil, "BLPOP q 0"), c.clients-1)...)
		applyNext(t, m, rawEntry(EntryCalls, testTime, waiters))
		testenv.Contains(t, execute(t, m, "BLPOP r 0"), refusal)
		applyLines(t, m, "RENAME jobs p")
		before := m.core.Blocked.Waiters.Len()
		applyLines(t, m, "BLPOP r 0")
		if m.core.Blocked.Waiters.Len() != before+1 {
			t.Errorf("%s: a client has been served, but no other may wait", refusal)
		}
	}
}

func TestLinksOpenAgain(t *testing.T) {
	m := newLinkMachine(t)
	for i := range 1 << 15 {
		openLink(t, m, "u").run(1, "BLPOP q"+strconv.Itoa(i)+" 0")
	}
	testenv.Contains(t, applyUnit(t, m, command.AppendCall(nil, 0, link.OpenCall("u"))).Str, link.ErrFull)
	applyLines(t, m, "RPUSH q0 a")
	openLink(t, m, "u")
}

func TestWritesAreStagedAgain(t *testing.T) {
	m := withRoom(t, 0)
	stage := func(id string) string {
		return applyUnit(t, m, command.AppendCall(nil, 0, StageCall(id, make([]byte, 20), 0, 10))).Str
	}
	for i := range 1024 {
		stage(strconv.Itoa(i))
	}
	testenv.Contains(t, stage("last"), "too many large writes")
	applyUnit(t, m, command.AppendCall(nil, 0, UnstageCall("0")))
	testenv.Contains(t, stage("last"), "OK")
}

func TestCursorsOpenAgain(t *testing.T) {
	const open = "FT.AGGREGATE i * SORTBY 1 @n WITHCURSOR COUNT 1"
	m, id := searched(t, 5, nil), int64(0)
	for range live.CursorsMax {
		id = viewCall(m, strings.Fields(open)...).Elems[1].Int
	}
	wantView(t, m, open, "Too many cursors")
	wantView(t, m, "FT.CURSOR DEL i "+strconv.FormatInt(id, 10), "OK")
	wantView(t, m, open, `[[5, ["n", "0"]], `)
}
