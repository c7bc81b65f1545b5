package resp_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// laggingBackend runs missed when it next catches up with its leader. While halted is set, it cannot catch up.
type laggingBackend struct {
	*resptest.Backend
	missed atomic.Pointer[func()]
	halted atomic.Bool
}

func (b *laggingBackend) SyncState() loading.Sync { return loading.Sync{Halted: b.halted.Load()} }

func (b *laggingBackend) ConfirmFollowerRead(context.Context) error {
	if b.halted.Load() {
		return command.ErrReadTimeout
	}
	if apply := b.missed.Swap(nil); apply != nil {
		(*apply)()
	}
	return nil
}

func startLagging(t *testing.T) (*resptest.Server, *laggingBackend) {
	b := new(laggingBackend)
	s := resptest.StartWith(t, func(o *resp.Options) {
		b.Backend = o.Backend.(*resptest.Backend)
		o.Backend = b
	})
	expect(t, s.Dial(t), "OK", "SET", "k", "secret")
	b.Follow(true)
	return s, b
}

func TestUserWhoIsRevokedWhileAFollowerCatchesUpGetsNoData(t *testing.T) {
	s, b := startLagging(t)
	admin := s.Dial(t)
	for change, served := range map[string]bool{"DELUSER u": false, "SETUSER u resetkeys": false, "SETUSER other": true} {
		for _, read := range [][]string{{"GET k"}, {"MULTI", "GET k", "EXEC"}, {"EVAL_RO return(redis.call('get','k')) 1 k"}} {
			expect(t, admin, "OK", "ACL", "SETUSER", "u", "on", "nopass", "~*", "+@all")
			c := s.Dial(t)
			expect(t, c, "OK", "AUTH", "u", "x")
			changed := make(chan error, 1)
			b.missed.Store(new(func() {
				_, err := respclient.Check(admin.Do(strings.Fields("ACL " + change)...))
				changed <- err
			}))
			var last respclient.Value
			for _, line := range read {
				last, _ = c.Do(strings.Fields(line)...) // A revoked client is closed.
			}
			if got := last.Str + strings.Join(last.Strings(), ""); strings.Contains(got, "secret") != served {
				t.Errorf("%v after ACL %s: %q", read, change, got)
			}
			if b.missed.Load() != nil {
				t.Fatalf("%v: the follower has not asked its leader", read)
			}
			testenv.Must(t, <-changed)
		}
	}
}

// A write that was acknowledged before WATCH must not abort the transaction.
func TestFollowerCatchesUpBeforeWatch(t *testing.T) {
	s, b := startLagging(t)
	c := s.Dial(t)
	b.missed.Store(new(func() {
		p := command.NewProposal(command.Discard)
		p.AddCall(0, [][]byte{[]byte("set"), []byte("k"), []byte("new")})
		b.Relay(t.Context(), p)
	}))
	expectPipeline(t, c, "WATCH k, GET k, MULTI, GET k, EXEC", "OK new OK QUEUED [new]")
}

func TestConsoleReadsWithoutALeaderIfItsUserMay(t *testing.T) {
	s, b := startLagging(t)
	admin := s.Dial(t)
	expect(t, admin, "OK", "ACL", "SETUSER", "viewer", "on", "nopass", "~*", "+@read")
	b.halted.Store(true)
	testenv.Contains(t, text(t, admin, "GET", "k"), "MASTERDOWN")
	nc, err := s.Connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testenv.Must(t, err)
	console := respclient.NewConn(nc)
	defer console.Close()
	expect(t, console, "OK", "AUTH", "viewer", "x")
	testenv.Contains(t, text(t, console, "GET", "k"), "MASTERDOWN")
	expect(t, admin, "OK", "ACL", "SETUSER", "viewer", "+redoubt|consistency")
	expect(t, console, "secret", "GET", "k")
}
