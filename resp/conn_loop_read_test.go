package resp_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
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
