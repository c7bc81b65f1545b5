// Package cmdtest runs the handlers of a family of commands in tests, without a server.
package cmdtest

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Session returns the session of a new client on this machine.
func Session(t *testing.T, id int64) *session.Session {
	s := &session.Session{Ctx: t.Context(), Addr: addr(5000 + int(id)), LAddr: addr(6379)}
	s.Init(id, Now())
	s.Publish(wire.RESP2)
	s.Shared.Who.User.Store(acl.New(acl.DefaultName, acl.Defaults{}))
	return s
}

func addr(port int) net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port} }

// Now is a clock that stands still.
func Now() time.Time { return time.Unix(1e9, 0) }

// Table returns a command table with the entries of one family.
func Table[E any](entries []commands.Entry[E]) *command.Table {
	table, _ := build(entries)
	return table
}

func build[E any](entries []commands.Entry[E]) (*command.Table, map[*command.Spec]commands.Handler[E]) {
	return commands.Build(func(t *command.Table, more ...*command.Spec) {
		if len(more) > 0 { // The family extends a container of another.
			name, _, _ := strings.Cut(more[0].Syntax, "|")
			t.Add(&command.Spec{Name: name, Subcommands: more})
		}
	}, commands.Bind(entries, func(env E) E { return env }))
}

// Run executes a script whose lines have the form "command => reply". A reply is written in RESP2 with a space for each
// line break. If it ends with "...", only its beginning is compared.
func Run[E any](t *testing.T, entries []commands.Entry[E], env E, script string) {
	t.Helper()
	table, handlers := build(entries)
	for line := range strings.Lines(strings.TrimSpace(script)) {
		call, want, _ := strings.Cut(line, "=>")
		args := bytes.Fields([]byte(call))
		spec := table.Lookup(args)
		if handlers[spec] == nil || !spec.ArityOK(len(args)) {
			t.Fatalf("%s: no handler takes these arguments", args)
		}
		w := wire.NewWriter()
		handlers[spec](env, w, args)
		got := strings.TrimSpace(strings.ReplaceAll(string(w.Bytes()), "\r\n", " "))
		if want, open := strings.CutSuffix(strings.TrimSpace(want), "..."); got != want &&
			!(open && strings.HasPrefix(got, want)) {
			t.Errorf("%s: %q, want %q", args, got, want)
		}
	}
}
