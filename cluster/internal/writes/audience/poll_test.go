package audience

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/transport"
)

// network answers as the name of each member says. The leader's term is 7.
type network struct{}

func (network) Go(to transport.Target, _ byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
	switch to.NodeID {
	case "empty":
		done(AppendAnswer(nil, 7, false), transport.Identity{}, nil)
	case "listens":
		done(AppendAnswer(nil, 7, true), transport.Identity{}, nil)
	case "newer term":
		done(AppendAnswer(nil, 8, false), transport.Identity{}, nil)
	case "older build":
		done(nil, transport.Identity{}, errors.New("unknown method"))
	}
}

func poll(p *Poll, ids ...string) bool {
	var members []transport.Target
	for _, id := range ids {
		members = append(members, transport.Target{NodeID: id})
	}
	return p.Empty(network{}, members, 7, time.Time{})
}

func TestEveryMemberMustBeWithoutListeners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if p := new(Poll); !poll(p) || !poll(p, "empty", "empty") || !p.Due() {
			t.Error("nobody listens, but the messages must take the log")
		}
		for _, other := range []string{"listens", "newer term", "older build", "silent"} {
			if p := new(Poll); poll(p, "empty", other) || p.Due() {
				t.Errorf("%s: messages may bypass the log, or the poll is repeated at once", other)
			}
		}
	})
}

func TestPausesGrowAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Poll
		for range 20 {
			poll(&p, "listens")
		}
		<-time.After(pauseMax - time.Millisecond)
		if p.Due() {
			t.Fatal("the pause has not grown")
		}
		<-time.After(time.Millisecond)
		if !p.Due() {
			t.Fatal("the pause has no limit")
		}
		poll(&p, "empty")
		poll(&p, "listens")
		<-time.After(pauseMin)
		if !p.Due() {
			t.Fatal("a success has not shortened the pause")
		}
	})
}
