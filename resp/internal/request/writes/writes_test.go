package writes

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// READONLY sends clients to look for another node, so none of a leader's reasons to refuse a write may have that code.
func TestLeaderNeverRefusesWithReadOnly(t *testing.T) {
	for _, err := range []error{command.ErrNotStarted, command.ErrTransferInProgress, command.ErrQueueFull} {
		if text := OutcomeText(command.Refused, err); !strings.HasPrefix(text, "TRYAGAIN ") {
			t.Errorf("%v: %s", err, text)
		}
	}
}

// Clients retry most codes by themselves, so an unknown outcome has its own whatever the cause.
func TestUnknownOutcomeIsNeverRetried(t *testing.T) {
	for _, err := range []error{command.ErrNotLeader, command.ErrQueueFull, command.Rejection("MOVED 1 a:1")} {
		if text := OutcomeText(command.Unknown, err); !strings.HasPrefix(text, "UNKNOWN ") {
			t.Errorf("%v: %s", err, text)
		}
	}
}

func TestLimits(t *testing.T) {
	one, spread := Limits{100, 100}, Limits{100, 500}
	if text := one.Check(100) + spread.Check(500) + spread.CheckEntry(100); text != "" {
		t.Error(text)
	}
	testenv.Contains(t, one.Check(101), "101 bytes", "raft-max-entry-bytes")
	testenv.Contains(t, spread.CheckEntry(101), "raft-max-entry-bytes")
	testenv.Contains(t, spread.Check(501), "the limit of 500")
}
