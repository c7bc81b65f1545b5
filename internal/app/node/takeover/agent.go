// Package takeover is a running node's part in "redoubt cluster recover" (docs/adr/0056).
//
// The command has every node that is left promise itself to a new cluster id, gives the survivor the archived entries
// that it lacks, and orders it to take over. internal/app/clusterclient/agreement explains why at most one of several
// commands gets that far. An Agent collects all this, and changes nothing but the stored promise. When the time has
// come it returns an Order: to the survivor at once, and to each other node when it meets the survivor under the new
// id. The server then stops the node, executes the order on the closed data directory, and starts again.
package takeover

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/base/release"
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
	expectedAt  time.Time // when an older command last announced a recovery
	takingOver  string    // the id of the new cluster, once this node has been ordered to begin it

	// expected has the recoveries that this node follows when it meets them: the one that it has promised itself to, or
	// those of older commands, which take no promises. It is replaced under mu, and read by handshakes without it.
	expected atomic.Pointer[[]*Order]

	replayed atomic.Pointer[replayed] // the last result of SlotsAtLogEnd
}

// expectedMax limits the recoveries of older commands that a node remembers.
const expectedMax = 16

// NewAgent returns the agent of an open data directory.
func NewAgent(dir *storage.Dir) *Agent {
	a := &Agent{dir: dir}
	a.expected.Store(new([]*Order))
	// A promise that cannot be read fails the next recovery, which reports it.
	if p, err := a.promise(); err == nil && p.To != nil && p.To.From == dir.Identity().ClusterID {
		a.expectOnly(*p.To)
	}
	return a
}

func (a *Agent) promise() (agreement.Promise, error) {
	last, err := lastEntry(a.dir)
	if err != nil {
		return agreement.Promise{}, err
	}
	return agreement.LoadPromise(a.dir.Stable(), last)
}

func (a *Agent) expectOnly(t agreement.Takeover) {
	var orders []*Order
	if !t.Alone && t.Survivor != a.dir.Identity().NodeID {
		orders = append(orders, &Order{Takeover: t})
	}
	a.expected.Store(&orders)
}

// Admin runs one of the operations in package clusterclient. It returns an order if the node must stop for it now.
func (a *Agent) Admin(n Node, op string, args []string) (*Order, error) {
	t, err := parse(op, args)
	if err != nil {
		return nil, err
	}
	up, ago := n.LinkUp()
	a.mu.Lock()
	defer a.mu.Unlock()
	var order *Order
	if err = a.checkLocked(op, t, up && ago < clusterclient.LeaderSilenceMin); err == nil {
		order, err = a.runLocked(op, t, args)
	}
	if c, ok := errors.AsType[*agreement.Conflict](err); ok && t.Ballot != 0 {
		err = c.Reply()
	}
	return order, err
}

// parse returns the recovery that an operation belongs to. Of a piece of staged entries only the ballot is known.
func parse(op string, args []string) (t agreement.Takeover, err error) {
	if op != clusterclient.OpStageEntries {
		if len(args) != 1 || json.Unmarshal([]byte(args[0]), &t) != nil {
			err = fmt.Errorf("%s takes a description of the recovery as JSON", op)
		}
		return t, err
	}
	if len(args) == 3 {
		t.Ballot, err = strconv.ParseUint(args[2], 10, 64)
	}
	if err != nil || len(args) < 2 || len(args) > 3 {
		err = errors.New(op + " takes an offset, data and a ballot")
	}
	return t, err
}

// checkLocked returns the reason why this node takes no part in the recovery.
func (a *Agent) checkLocked(op string, t agreement.Takeover, led bool) error {
	switch own := a.dir.Identity().ClusterID; {
	case a.takingOver != "":
		return &agreement.Conflict{Recovered: a.takingOver}
	case cluster.Supersedes(own, t.From):
		return &agreement.Conflict{Recovered: own}
	case led:
		return errors.New("this node's cluster has a leader, so it needs no recovery")
	case op == clusterclient.OpStageEntries:
	case own != t.From || !cluster.Supersedes(t.To, own):
		return fmt.Errorf("the recovery does not fit this node's cluster, %s", own)
	case len(t.Voters) > 0 && fsm.Level(a.dir.Level()) < release.LevelZones:
		return errors.New("the cluster was lost before its upgrade to a version with zones was complete: " +
			"run redoubt cluster recover without --zone")
	}
	return nil
}

func (a *Agent) runLocked(op string, t agreement.Takeover, args []string) (*Order, error) {
	p, err := a.promise()
	if err != nil {
		return nil, err
	}
	if op == clusterclient.OpPrepareTakeover {
		if err := p.Prepare(t.Ballot); err != nil {
			return nil, err
		}
		return nil, p.Save(a.dir.Stable())
	}
	if err := p.Check(t.Ballot); err != nil {
		return nil, err
	}
	if op == clusterclient.OpStageEntries {
		return nil, a.stageLocked(args[0], args[1])
	}
	if err := a.checkOlderLocked(t); err != nil {
		return nil, err
	}
	switch {
	case op == clusterclient.OpTakeOver:
		return a.takeOverLocked(p, t)
	case t.Ballot != 0:
		return nil, a.promiseLocked(p, t)
	}
	// Several older commands at once choose the same survivor, which obeys one of them.
	orders := *a.expected.Load()
	orders = append(slices.Clone(orders[max(0, len(orders)+1-expectedMax):]), &Order{Takeover: t})
	a.expected.Store(&orders)
	a.expectedAt = time.Now()
	return nil, nil
}

// olderRivalTime is how long one older command is refused for the sake of another. It has no flag to insist with.
const olderRivalTime = 30 * time.Second

// checkOlderLocked refuses a recovery that misses a node which an older command may have made take over. Such a command
// does not name its survivor, which is as a rule one of its voters.
func (a *Agent) checkOlderLocked(t agreement.Takeover) error {
	for _, o := range *a.expected.Load() {
		for _, voter := range o.Voters {
			switch {
			case o.Ballot != 0 || t.Excludes(voter) || slices.Contains(t.Voters, voter):
			case t.Ballot != 0:
				return &agreement.Conflict{Survivor: voter}
			case time.Since(a.expectedAt) < olderRivalTime:
				return fmt.Errorf("another recovery has begun with node %s: if the cluster has no leader in %s, "+
					"run the command again", voter, olderRivalTime)
			}
		}
	}
	return nil
}

func (a *Agent) promiseLocked(p agreement.Promise, t agreement.Takeover) error {
	if err := p.Give(t); err != nil {
		return err
	}
	if err := p.Save(a.dir.Stable()); err != nil {
		return err
	}
	a.expectOnly(t)
	return nil
}

func (a *Agent) takeOverLocked(p agreement.Promise, t agreement.Takeover) (*Order, error) {
	if t.Ballot != 0 && (p.To == nil || p.To.To != t.To || p.To.Survivor != a.dir.Identity().NodeID) {
		return nil, errors.New("this node has not promised to take over for this recovery")
	}
	if t.StagedBytes != 0 && t.StagedBytes != a.stagedBytes {
		return nil, errors.New("the archived entries that this node was given are incomplete")
	}
	held, err := lastEntry(a.dir)
	if err != nil {
		return nil, err
	}
	staged := a.staged
	o := &Order{Takeover: t, held: held}
	o.entries = func() io.Reader { return bufio.NewReader(io.NewSectionReader(staged, 0, t.StagedBytes)) }
	if _, err := o.firstNew(a.dir); err != nil { // A refusal now reaches the operator.
		return nil, err
	}
	a.staged, a.stagedBytes, a.takingOver = nil, 0, t.To
	return o, nil
}

func (a *Agent) stageLocked(offset, data string) (err error) {
	if offset == "0" {
		a.stagedBytes = 0
		if a.staged, err = a.dir.Scratch(); err != nil {
			return err
		}
	}
	if offset != strconv.FormatInt(a.stagedBytes, 10) {
		return fmt.Errorf("the next offset is %d: is another recovery running?", a.stagedBytes)
	}
	n, err := a.staged.WriteAt([]byte(data), a.stagedBytes)
	a.stagedBytes += int64(n)
	return err
}

// Met returns an order if an authenticated peer is of a cluster that this node expects, and otherwise nil. The
// survivor's directory is then recovered for certain. It does not block.
func (a *Agent) Met(clusterID string) *Order {
	for _, o := range *a.expected.Load() {
		if o.To == clusterID {
			return o
		}
	}
	return nil
}
