package cluster

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/transport"
)

// originalAt answers every probe as the process at a node's address.
type originalAt struct {
	Peers
	process string
	err     error
}

func (o originalAt) Go(to transport.Target, _ byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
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
		n := &Node{
			cfg: Config{Peers: c.at, Clock: new(SystemClock)}, book: NewAddressBook(), closing: make(chan struct{}), log: slog.New(slog.DiscardHandler),
		}
		n.clones.byNode = make(map[string]*nodeProcesses)
		n.book.Set("n3", "n3:raft")
		if err := n.checkProcess(transport.Identity{NodeID: "n3", Process: "caller"}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !c.vote {
			moved := []byte(`{"member": {"id": "n3", "raft_addr": "copy:raft"}, "stamp": 9}`)
			if _, err := n.handleAnnounce(transport.Identity{NodeID: "n3", Process: "caller"}, moved); err != errOtherProcess {
				t.Errorf("%s announces its address: %v", name, err)
			}
		}
		if vote := n.awaitProcess("n3"); vote != c.vote {
			t.Errorf("%s: the vote is given: %t", name, vote)
		}
	}
}
