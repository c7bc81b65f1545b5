package revert

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// meddler acts just before a command is sent.
type meddler struct {
	net.Conn
	command string
	act     func()
}

func (m *meddler) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(m.command)) {
		m.act()
	}
	return m.Conn.Write(b)
}

func TestWriteOfTheApplicationSurvivesACommit(t *testing.T) {
	server := resptest.Start(t)
	app := server.Dial(t)
	do := func(args ...string) respclient.Value {
		v, err := respclient.Check(app.Do(args...))
		testenv.Must(t, err)
		return v
	}
	for _, c := range []struct{ before, value, want string }{
		{"WATCH", "new", "[ ] reverted false"}, // Only the archive shows this one.
		{"MULTI", "new", "[bad new] pending false"},
		{"EXEC", "bad", "[bad bad] pending false"},
		{"EXEC", "", "[bad bad] unknown true"}, // Without a value the connection breaks.
	} {
		do("MSET", "a", "bad", "b", "bad")
		b := batch{{ChangedKey: fsm.ChangedKey{Name: "a"}}, {ChangedKey: fsm.ChangedKey{Name: "b"}}}
		raw := &meddler{server.DialRaw(t), c.before, func() { do("SET", "b", c.value) }}
		if c.value == "" {
			raw.act = func() { _ = raw.Close() }
		}
		conn := respclient.NewConn(raw)
		testenv.Must(t, b.watch(conn))
		err := b.commit(conn, markRevert)
		got := fmt.Sprintf("%v %s %t", do("MGET", "a", "b").Strings(), stateNames[b[0].state], err != nil && !retry.MayPass(err))
		if got != c.want || b[1].state != b[0].state {
			t.Errorf("%+v: got %s; %v", c, got, err)
		}
	}
}

func TestTransactionsKeepGroupsThatFit(t *testing.T) {
	groupOf := func(keys, payloadBytes int) (b batch) {
		g, payload := new(group), strings.Repeat("x", payloadBytes)
		for i := range keys {
			b = append(b, &change{ChangedKey: fsm.ChangedKey{Name: fmt.Sprint(i)}, payload: payload, group: g})
		}
		return b
	}
	writes := slices.Concat(groupOf(600, 0), groupOf(600, 0), groupOf(400, 0), groupOf(5000, 0), groupOf(10, 3<<20), groupOf(1, 0))
	var r run
	var sizes []int
	for _, b := range r.transactions(writes, r.isWhole(writes), stepKeysMax) {
		sizes = append(sizes, len(b))
	}
	if want := []int{600, 1000, 5000, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}; !slices.Equal(sizes, want) {
		t.Errorf("got transactions of %v keys, want %v", sizes, want)
	}
}

func TestSuggestedPatternsCoverTheKeys(t *testing.T) {
	many := func(format string) (names []string) {
		for i := range patternsMax + 1 {
			names = append(names, fmt.Sprintf(format, i))
		}
		return names
	}
	for want, names := range map[string][]string{
		`a:b:* c\*`: {"a:b:1", "a:b:2", "c*"}, "a:*": many("a:%d:x"), "*": many("%d"),
	} {
		if got := strings.Join(patternsFor(names), " "); got != want {
			t.Errorf("%v: got %s, want %s", names, got, want)
		}
	}
}

func TestExtremesStandForAllTransactions(t *testing.T) {
	deletion := func(db int, name string) *change { return &change{ChangedKey: fsm.ChangedKey{DB: db, Name: name}} }
	restoring := func(name string, bytes int) *change {
		c := deletion(0, name)
		c.before, c.payload = content.Value{Type: "string"}.Pack(), strings.Repeat("v", bytes)
		return c
	}
	var got []string
	for _, b := range extremes([]batch{
		{deletion(0, "unlink")}, {deletion(0, "a")}, {restoring("restore", 1)}, {restoring("b", 1)},
		{deletion(1, "database")}, {deletion(1, "select"), deletion(0, "c")}, {deletion(1, "d"), deletion(0, "e")},
		{restoring("value", 900)}, {restoring("bytes", 800), restoring("f", 800)}, {deletion(0, "longest name")},
		{deletion(0, "watches"), deletion(0, "g"), deletion(0, "h")}, {restoring("i", 700)},
	}) {
		got = append(got, b[0].Name)
	}
	if got := strings.Join(got, ", "); got != "unlink, restore, database, select, value, bytes, longest name, watches" {
		t.Error(got)
	}
}
