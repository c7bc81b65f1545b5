package debugcmd

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

type unreadable struct{ Backend }

func (unreadable) Reload() error { return errors.New("the digests differ") }

func (unreadable) SetClockOffset(time.Duration) error { return errors.New("the clock is fixed") }

func TestSubcommands(t *testing.T) {
	closed, cancel := context.WithCancel(t.Context())
	cancel()
	cmdtest.Run(t, Commands, Env{Session: cmdtest.Session(t, 1), Backend: unreadable{}, Serving: closed}, `
		DEBUG RELOAD => -ERR the digests differ
		DEBUG SLEEP 3600 => +OK
		DEBUG SLEEP => -ERR unknown subcommand or wrong number of arguments for 'SLEEP'. Try DEBUG HELP.
		DEBUG CLOCK-OFFSET 5 => -ERR the clock is fixed
		DEBUG PROTOCOL array => *3 :0 :1 :2
		DEBUG PROTOCOL push => -ERR RESP2 is not supported by this command`)
}
