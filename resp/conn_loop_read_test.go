package resp_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// unconfirmedBackend takes itself for the leader, but can prove that in no way.
type unconfirmedBackend struct{ resp.Backend }

func (unconfirmedBackend) ConfirmRead() error                { return command.ErrFailed }
func (unconfirmedBackend) ConfirmLease() error               { return command.ErrFailed }
func (unconfirmedBackend) ConfirmReadAsync(done func(error)) { done(command.ErrFailed) }
func (unconfirmedBackend) LeaseHolds() bool                  { return false }

func TestUnconfirmedReadIsNotServed(t *testing.T) {
	for _, consistency := range []string{"linearizable", "lease"} {
		wrap := func(o *resp.Options) { o.Backend = unconfirmedBackend{o.Backend} }
		c := resptest.StartWith(t, wrap, "read-consistency "+consistency).Dial(t)
		for _, read := range []string{"GET k", "KEYS *", "EVAL_RO return(redis.call('get','k')) 0", "XREAD BLOCK 1 STREAMS s 0"} {
			if v, err := c.Do(strings.Fields(read)...); !strings.HasPrefix(v.Str, "CLUSTERDOWN") {
				t.Errorf("%s: %s is served without a confirmation: %q, %v", consistency, read, v.Str, err)
			}
		}
	}
}

// proxiedBackend counts its rounds. The digest of its read quorum is 9.
type proxiedBackend struct {
	resp.Backend
	rounds *atomic.Int64
}

func (b proxiedBackend) ConfirmRead() error {
	b.rounds.Add(1)
	return nil
}

func (b proxiedBackend) ConfirmReadAsync(done func(error)) { done(b.ConfirmRead()) }

func (b proxiedBackend) QuorumMember() link.QuorumMember { return b }
func (proxiedBackend) ShortWay() *link.ShortWay          { return nil }
func (proxiedBackend) AwaitVouched()                     {}
func (proxiedBackend) ReadQuorum() *link.ReadQuorum      { return nil }
func (proxiedBackend) Term() link.TermReply              { return link.TermReply{} }

func (proxiedBackend) PrepareRead(digest uint64, done func(error)) {
	if digest == 9 {
		done(nil)
	} else {
		done(command.ErrNotConfirmed)
	}
}

func TestProxyConfirmsOnlyTheReadsThatItCounts(t *testing.T) {
	var rounds atomic.Int64
	_, dial := startStandaloneWith(t, func(b resp.Backend) resp.Backend { return proxiedBackend{b, &rounds} })
	for lines, needsRound := range map[string]bool{
		"9 2; GET a; MGET b c":                 false,
		"9 40" + strings.Repeat("; GET a", 40): false,
		"8 1; GET a":                           true,
		"9 1; GET a; GET b":                    true,
		"9 1; GET; GET b":                      true,
		"9 2; PING; GET b":                     true,
		"9 1; KEYS *":                          true,
		"9 1; XREAD BLOCK 1 STREAMS s 0":       true,
		"9 3; MULTI; GET a; EXEC":              false,
		"9 2; MULTI; GET a; EXEC":              true,
		"9 3; MULTI; KEYS *; EXEC":             true,
	} {
		commands := strings.Split("REDOUBT LINK READ "+lines, "; ")
		for _, together := range []int{1, len(commands)} {
			c := dial()
			rounds.Store(0)
			for piece := range slices.Chunk(commands, together) {
				testenv.Must(t, c.SendRaw([]byte(strings.Join(piece, "\r\n")+"\r\n")))
				for range piece {
					_, err := c.Receive()
					testenv.Must(t, err)
				}
			}
			if (rounds.Load() > 0) != needsRound {
				t.Errorf("%s, %d at a time: %d rounds", lines, together, rounds.Load())
			}
		}
	}
}
