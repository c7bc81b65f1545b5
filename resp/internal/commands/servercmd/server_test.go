package servercmd

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

// snapshots ends each snapshot with the next error that is sent.
type snapshots chan error

func (s snapshots) Snapshot() error         { return <-s }
func (s snapshots) LastSnapshot() time.Time { return time.Time{} }

func TestOneSaveAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := make(snapshots)
		saves := NewSaves(disk, slog.New(slog.DiscardHandler), cmdtest.Now())
		cmdtest.Run(t, Commands, Env{Saves: saves}, `
			LASTSAVE => :1000000000
			BGSAVE => +Background saving started
			SAVE => -ERR Background save already in progress
			BGREWRITEAOF => +Background append only file rewriting scheduled`)
		disk <- errors.New("full")
		synctest.Wait()
		if got := saves.Info(); !got.Failed || got.RDB || !got.AOF || got.AOFScheduled {
			t.Errorf("after the first: %+v", got)
		}
		disk <- nil
		synctest.Wait()
		if got := saves.Info(); got.Failed || got.AOF {
			t.Errorf("after the second: %+v", got)
		}
	})
}

func TestRefusals(t *testing.T) {
	e := Env{Session: cmdtest.Session(t, 1)}
	e.Session.Executing = true
	cmdtest.Run(t, Commands, e, `
		MONITOR => -ERR MONITOR isn't allowed for DENY BLOCKING client
		SHUTDOWN SAVE NOSAVE => -ERR syntax error
		SHUTDOWN ABORT => -ERR No shutdown in progress.`)
}
