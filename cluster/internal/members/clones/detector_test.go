package clones

import (
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/transport"
)

// originalAt answers every probe as the process at a node's address.
type originalAt struct {
	process string
	err     error
}

func (o originalAt) Go(
	to transport.Target, _ byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error),
) {
	done(nil, transport.Identity{NodeID: to.NodeID, Process: o.process, DialedAt: to.Addr}, o.err)
}

// The first process to connect only gets a vote if it is the one at the node's address, or none responds there.
// Otherwise a copy could lead alongside the original.
func TestCopyThatCallsFirst(t *testing.T) {
	for name, c := range map[string]struct {
		at   originalAt
		vote bool
	}{
		"the original": {originalAt{process: "caller"}, true},
		"a copy":       {originalAt{process: "original"}, false},
		"nobody else":  {originalAt{err: errors.New("connection refused")}, true},
	} {
		d := New(Config{
			Addr: func(id string) string { return id + ":raft" }, Drop: func(string) {},
			RPC: new(parttest.Raft).Client("n1", c.at), Life: parttest.Life(t), Clock: parttest.Clock{},
			Logger: parttest.Logger,
		})
		caller := transport.Identity{NodeID: "n3", Process: "caller"}
		if err := d.Check(caller); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if original := d.IsOriginal(caller); original != c.vote {
			t.Errorf("%s: it may change its address: %t", name, original)
		}
		if vote := d.AwaitVerified("n3"); vote != c.vote {
			t.Errorf("%s: the vote is given: %t", name, vote)
		}
	}
}

// refusingAt is a process at a node's address that identifies itself in the handshake, and then refuses the probe.
type refusingAt struct {
	detector **Detector
	self     transport.Identity
}

func (r refusingAt) Go(
	to transport.Target, _ byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error),
) {
	r.self.DialedAt = to.Addr
	_ = (*r.detector).Check(r.self) // The transport ignores the result too.
	done(nil, transport.Identity{}, transport.ErrRefused)
}

// A member that has been removed without knowing it is refused by the original. If it took that for the original's end,
// it would adopt the clone's address, and later stop the original as a copy.
func TestOriginalThatRefusesStillRuns(t *testing.T) {
	original := transport.Identity{NodeID: "n3", Process: "original"}
	for name, c := range map[string]struct {
		at   transport.Identity
		want error
	}{
		"the original":                  {original, transport.ErrCopy},
		"another node, in n3's absence": {transport.Identity{NodeID: "n2", Process: "other"}, nil},
	} {
		var d *Detector
		d = New(Config{
			Addr: func(string) string { return "the address" }, Drop: func(string) {},
			RPC: new(parttest.Raft).Client("n1", refusingAt{&d, c.at}), Life: parttest.Life(t), Clock: parttest.Clock{},
			Logger: parttest.Logger,
		})
		met := original
		met.DialedAt = "the address"
		if err := d.Check(met); err != nil {
			t.Fatal(err)
		}
		if err := d.Check(transport.Identity{NodeID: "n3", Process: "caller"}); !errors.Is(err, c.want) {
			t.Errorf("%s refuses: got %v, want %v", name, err, c.want)
		}
	}
}

func TestOriginalOutlivesAnAcceptedClone(t *testing.T) {
	at := &originalAt{}
	d := New(Config{
		Addr: func(string) string { return "the address" }, Drop: func(string) {},
		RPC: new(parttest.Raft).Client("n1", at), Life: parttest.Life(t), Clock: parttest.Clock{}, Logger: parttest.Logger,
	})
	if err := d.Check(transport.Identity{NodeID: "n3", Process: "clone", DialedAt: "the address"}); err != nil {
		t.Fatal(err)
	}
	at.err = parttest.ErrDown
	if !d.IsOriginal(transport.Identity{NodeID: "n3", Process: "original"}) {
		t.Error("it cannot take its address back")
	}
}
