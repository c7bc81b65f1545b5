package revert

import (
	"bytes"
	"fmt"
	"net"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/tools/content"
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
	for _, c := range []struct {
		before, value string // Without a value the connection breaks.
		partial       bool
		want          string
	}{
		{"WATCH", "new", false, "[bad new] pending conflict true"},
		{"WATCH", "new", true, "[ new] reverted conflict false"},
		{"EXEC", "new", false, "[bad new] pending conflict true"},
		{"EXEC", "new", true, "[ new] reverted conflict false"},
		{"EXEC", "bad", true, "[ bad] reverted conflict false"},
		{"EXEC", "", true, "[bad bad] unknown unknown true"},
	} {
		do("MSET", "a", "bad", "b", "bad")
		bad, err := read(content.OnConn(app), 0, []string{"a"})
		testenv.Must(t, err)
		b := batch{{ChangedKey: fsm.ChangedKey{Name: "a"}, after: bad[0]}, {ChangedKey: fsm.ChangedKey{Name: "b"}, after: bad[0]}}
		conn := &meddler{server.DialRaw(t), c.before, func() { do("SET", "b", c.value) }}
		if c.value == "" {
			conn.act = func() { _ = conn.Close() }
		}
		r := run{Request: Request{Partial: c.partial}}
		err = b.commit(respclient.NewConn(conn), r.onLateConflict)
		stops := err != nil && !retry.MayPass(err)
		got := fmt.Sprintf("%v %s %s %t", do("MGET", "a", "b").Strings(), stateNames[b[0].state], stateNames[b[1].state], stops)
		if got != c.want {
			t.Errorf("%+v: got %s; %v", c, got, err)
		}
	}
}
