package backupcmd

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

type node struct {
	Backend
	sends   int // how many more sends succeed
	outcome command.Outcome
}

func (node) RestoredAt(uint64) uint64 { return 1 }

func (n *node) SendAll() bool                 { n.sends--; return n.sends >= 0 }
func (n *node) SetWriteTimeout(time.Duration) {}
func (n *node) Leading() bool                 { return true }
func (n *node) Loading() bool                 { return false }

func (n *node) WriteBackup(w io.Writer) error {
	for _, part := range []string{"ab", "", "c"} {
		if _, err := io.WriteString(w, part); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) Restore(string, uint64, int64, []byte) (command.Outcome, error) {
	return n.outcome, errors.New("why")
}

// Only a whole backup ends with an empty string.
func TestBackup(t *testing.T) {
	for sends, want := range map[int]string{3: "$2 ab $1 c $0", 2: "$2 ab $1 c -ERR backup: ..."} {
		n := &node{sends: sends}
		e := Env{Session: cmdtest.Session(t, 1), Client: n, Backend: n}
		cmdtest.Run(t, Commands, e, "REDOUBT BACKUP => "+want)
		if e.Session.Quit != (sends == 2) {
			t.Errorf("after %d sends: quit is %v", sends, e.Session.Quit)
		}
	}
}

func TestRestoreKeepsOutcomesApart(t *testing.T) {
	for outcome, want := range map[command.Outcome]string{
		command.Applied: "+OK", command.Refused: "-ERR restore: why; nothing was done", command.Unknown: "-UNKNOWN ...",
	} {
		cmdtest.Run(t, Commands, Env{Backend: &node{outcome: outcome}}, "REDOUBT RESTORE END 1 => "+want)
	}
}
