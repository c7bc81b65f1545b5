package admincmd

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
)

type node struct{ Backend }

func (node) Admin(_ context.Context, op string, args []string) error {
	return fmt.Errorf("asked %s %s", op, args)
}

func (node) ShardsAdmin(context.Context, slots.Request) (bool, error) {
	return true, errors.New("no leader")
}

func TestOperations(t *testing.T) {
	e := Env{Session: cmdtest.Session(t, 1), Backend: node{}, Reads: reads.NewConfirmer(nil, config.New())}
	cmdtest.Run(t, Commands, e, `
		REDOUBT ADMIN remove n2 => -ERR asked remove [n2]
		REDOUBT SHARDS ADMIN {} => -TRYAGAIN no leader
		REDOUBT SHARDS ADMIN { => -ERR invalid request...
		REDOUBT IMPORT host 65536 => -ERR Invalid master port
		REDOUBT IMPORT host 1 AUTH => -ERR syntax error
		REDOUBT CONSISTENCY STALE => +OK
		REDOUBT CONSISTENCY => $5 stale
		REDOUBT CONSISTENCY default => +OK
		REDOUBT CONSISTENCY => $12 linearizable`)
}
