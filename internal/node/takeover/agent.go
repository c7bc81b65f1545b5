// Package takeover is a running node's part in "redoubt cluster recover --zone" (docs/adr/0056).
//
// The command tells every node that is left to expect a new cluster id, gives the survivor the archived entries that it
// lacks, and orders it to take over. An Agent collects all this and changes nothing. When the time has come it returns
// an Order. The server then stops the node, executes the order on the closed data directory, and starts again.
package takeover

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// Node is the running Raft node.
type Node interface {
	LinkUp() (up bool, ago time.Duration)
}

// Agent serves the operations of a recovery. Its methods are safe for concurrent use.
type Agent struct {
	dir *storage.Dir

	mu          sync.Mutex
	staged      storage.ScratchFile // it outlives dir
	stagedBytes int64

	expected sync.Map // an *Order by the id of the new cluster; not under mu, because handshakes read it
}

// NewAgent returns the agent of an open data directory.
func NewAgent(dir *storage.Dir) *Agent { return &Agent{dir: dir} }

// Admin runs one of the operations in package clusterclient. It returns an order if the node must stop for it now.
func (a *Agent) Admin(n Node, op string, args []string) (*Order, error) {
	if up, ago := n.LinkUp(); up && ago < clusterclient.LeaderSilenceMin {
		return nil, errors.New("this node's cluster has a leader, so it needs no recovery")
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if op == clusterclient.OpStageEntries {
		return nil, a.stageLocked(args)
	}
	o := new(Order)
	if len(args) != 1 || json.Unmarshal([]byte(args[0]), &o.Takeover) != nil {
		return nil, fmt.Errorf("%s takes a description of the recovery as JSON", op)
	}
	switch own := a.dir.Identity().ClusterID; {
	case own != o.From || !cluster.Supersedes(o.To, own):
		return nil, fmt.Errorf("the recovery does not fit this node's cluster, %s", own)
	case fsm.Level(a.dir.Level()) < fsm.LevelArchive:
		return nil, errors.New("the cluster was lost before its upgrade to a version with zones was complete: " +
			"stop this node and run redoubt cluster recover on its data directory")
	case op == clusterclient.OpExpectTakeover:
		a.expected.Clear()
		a.expected.Store(o.To, o)
		return nil, nil
	case o.StagedBytes != 0 && o.StagedBytes != a.stagedBytes:
		return nil, errors.New("the archived entries that this node was given are incomplete")
	}
	staged := a.staged
	o.entries = func() io.Reader { return bufio.NewReader(io.NewSectionReader(staged, 0, o.StagedBytes)) }
	if _, err := o.firstNew(a.dir); err != nil { // A refusal now reaches the operator.
		return nil, err
	}
	a.staged, a.stagedBytes = nil, 0
	return o, nil
}

func (a *Agent) stageLocked(args []string) (err error) {
	if len(args) != 2 {
		return errors.New(clusterclient.OpStageEntries + " takes an offset and data")
	}
	if args[0] == "0" {
		a.stagedBytes = 0
		if a.staged, err = a.dir.Scratch(); err != nil {
			return err
		}
	}
	if args[0] != strconv.FormatInt(a.stagedBytes, 10) {
		return fmt.Errorf("the next offset is %d: is another recovery running?", a.stagedBytes)
	}
	n, err := a.staged.WriteAt([]byte(args[1]), a.stagedBytes)
	a.stagedBytes += int64(n)
	return err
}

// Met returns an order if an authenticated peer is of the cluster that this node expects, and otherwise nil. The
// survivor's directory is then recovered for certain. It does not block.
func (a *Agent) Met(clusterID string) *Order {
	found, _ := a.expected.Load(clusterID)
	o, _ := found.(*Order)
	return o
}
