package scripts

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/limits/pause"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

type leader struct{ role.Backend }

func (leader) Leading() bool                                                { return true }
func (leader) AskLeader(context.Context, []byte) ([]byte, error)            { return nil, nil }
func (leader) Loading() bool                                                { return false }
func (leader) Importing() bool                                              { return false }
func (leader) OutOfMemory() bool                                            { return false }
func (leader) Level() uint32                                                { return release.LevelAnswers }
func (leader) ScriptStats() info.Scripts                                    { return info.Scripts{} }
func (leader) View([]command.Call, command.ReadOptions, command.Reply) bool { return true }

// counter answers every command with the number of commands so far.
type counter int

func (*counter) Handles(*command.Spec) bool { return true }

func (c *counter) Run(*session.Session, command.Call) []byte {
	*c++
	return fmt.Appendf(nil, ":%d\r\n", *c)
}

// begin starts a read of EVAL.
func begin(t *testing.T) (*Node, *Read) {
	cfg := config.New()
	n := NewNode(Config{
		Backend: leader{}, Commands: new(counter), Roles: role.NewView(leader{}, cfg, time.Now),
		Pauses: new(pause.State), BusyAfter: cfg.Live("busy-reply-threshold"), Logger: slog.New(slog.DiscardHandler),
	})
	r := n.Begin(&session.Session{Ctx: t.Context()})
	r.Running = &command.Call{Spec: &command.Spec{Name: "eval"}, Args: words("eval source 0")}
	return n, r
}

func TestScriptThatWroteIsNotTriedAsAReadAgain(t *testing.T) {
	n, r := begin(t)
	if asRead := n.Foresee(new(session.Session), r.Running.Spec, r.Running.Args).AsRead; !asRead {
		t.Error("an unknown script goes to the log")
	}
	r.Void, r.Source = command.ScriptNeedsLog, "source"
	if err := r.ResolveAbandoned(); err != ErrWrites {
		t.Fatal(err)
	}
	if asRead := n.Foresee(new(session.Session), &command.Spec{Name: "evalsha"}, words("evalsha "+sha1Hex([]byte("source")))).AsRead; asRead {
		t.Error("it is tried as a read by its hash")
	}
}

func TestNodeCommandRunsOnceOutsideTheLock(t *testing.T) {
	_, r := begin(t)
	w, call := wire.NewWriter(), command.Call{Spec: &command.Spec{Name: "info"}, Args: words("info")}
	r.Call(call, w)
	if r.Void != command.ScriptNeedsNode || w.Len() > 0 {
		t.Fatalf("the script got %q", w.Bytes())
	}
	testenv.Must(t, r.ResolveAbandoned())
	r.Call(call, w)
	r.Call(call, w)
	if string(w.Bytes()) != ":1\r\n:1\r\n" {
		t.Errorf("the script got %q", w.Bytes())
	}
}

func TestOnlySlowScriptsAreKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, r := begin(t)
		if !r.ShouldContinue(false) || n.Busy() || n.Kill(false) != errNotBusy {
			t.Fatal("a script that has just begun is slow")
		}
		time.Sleep(n.busyAfter.Duration())
		if !r.ShouldContinue(false) || n.BusyText() != errBusyScript || n.Kill(true) != errBusyScript {
			t.Fatal("the node is not busy with a script")
		}
		if text := n.Kill(false); text != "" || r.ShouldContinue(false) {
			t.Errorf("SCRIPT KILL does not stop it: %q", text)
		}
		r.End()
		if n.Busy() || n.Running() {
			t.Error("the node stays busy")
		}
	})
}

func TestReadingScriptGetsTwoSecondsAndAllItsSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, r := begin(t)
		time.Sleep(2 * time.Second)
		if !r.ShouldContinue(true) {
			t.Error("it is stopped within its time")
		}
		time.Sleep(time.Millisecond)
		if !r.ShouldContinue(false) || r.ShouldContinue(true) {
			t.Error("after its time, it does not end with its steps")
		}
	})
}
