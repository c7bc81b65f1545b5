package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/transport"
)

// Config says which cluster a node is meant to be in.
type Config struct {
	NodeID       string
	Dir          string   // the data directory
	IgnoredFiles []string // the operator's files, which do not become former data
	FreeBytesMin uint64   // the disk space that a node needs besides its data
	// CheckDir fails if Dir no longer leads to the directory about which the Joiner decides.
	CheckDir func() error

	Addrs     []string // client addresses of other nodes; a host name stands for all its addresses
	Replica   bool     // Addrs has the address of replicaof
	Bootstrap bool     // create a single-node cluster, unless there is a cluster already
	Expect    int      // create a cluster once this many nodes have found each other; 0 disables it
	Force     bool     // create it even if another cluster counts on this node
	Witness   bool
	OldCopy   bool // the operator says that the data were put back from a copy
	Rejoin    bool // the operator allows unusable data to be replaced
	// Size returns cluster-size, or 0 if it is not set. Any goroutine may call it.
	Size func() int

	// Ask sends one command to a client port, and returns soon after ctx ends. serverName, if not empty, is the name to
	// verify with TLS. An error reply is returned both as the value and as an error. Calls may overlap.
	Ask    func(ctx context.Context, addr, serverName string, words ...string) (respclient.Value, error)
	Logger *slog.Logger
}

// Joiner takes the steps that need a closed data directory.
type Joiner struct{ *finder }

// finder asks other nodes about their clusters.
type finder struct {
	cfg   Config
	log   *slog.Logger
	names sync.Map // host names by resolved address
	// missedMaster is set by LeaveUnusedCluster if the node would have left, had another cluster answered.
	missedMaster bool
}

// New returns a Joiner. It starts nothing.
func New(cfg Config) *Joiner { return &Joiner{&finder{cfg: cfg, log: cfg.Logger}} }

// formerPath returns the folder of the former data that the node has left to start over, or "". It is gone once the
// node has caught up and has deleted or kept them.
func (f *finder) formerPath() string { return storage.QuarantinePath(f.cfg.Dir) }

// Member is a node with an open data directory, on its way into a cluster or already there.
type Member struct {
	*finder
	dir      *storage.Dir
	hadState bool   // the data directory had Raft state when it was opened
	respAddr string // this node's client address; set by Check
	node     Node   // set by Attach
	port     Port   // likewise

	successors chan transport.Identity // holds the first member of a later generation that NotePeer has seen
	// metSuccessor is set by Check if the node goes on although it has met a later generation.
	metSuccessor bool
	callers      *callers
	// waitsToBootstrap is set by Check if only a call keeps the node from creating the cluster that it was told to.
	waitsToBootstrap bool
	// calledAtClientPort is set by ExpectCallsAtClientPort.
	calledAtClientPort bool
	// bootstrapsLate is set from Check until BootstrapUnlessCalled ends.
	bootstrapsLate atomic.Bool
	awaitsOthers   atomic.Bool // see AwaitsOthers
	former         formerData

	replacedAt atomic.Int64 // when this node last asked to join a cluster that listed it already, in Unix seconds

	acceptedBy atomic.Pointer[string] // the client address at which a join has last succeeded

	failure atomic.Pointer[string] // see JoinFailure
	apart   atomic.Pointer[string] // see Apart

	accepted sync.Once // a cluster has accepted the node during discovery
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// Open checks that a node may start on a data directory. The caller remains the directory's owner.
func (j *Joiner) Open(dir *storage.Dir) (*Member, error) {
	if err := dir.SettleRecovery(); err != nil {
		return nil, err
	}
	if err := checkIdentity(dir); err != nil {
		return nil, err
	}
	callers, err := loadCallers(dir.Stable())
	if err != nil {
		return nil, err
	}
	m := &Member{
		finder: j.finder, dir: dir, callers: callers, stop: func() {},
		former: formerData{dir: dir, log: j.log}, successors: make(chan transport.Identity, 1),
	}
	if dir.Identity().HasState {
		if m.hadState, err = cluster.HasState(dir.Log(), dir.Stable(), dir.Snapshots()); err != nil {
			return nil, err
		}
	}
	// Only new ids are validated, so an existing node keeps working.
	if !m.hadState && j.formerPath() == "" {
		if err := cluster.CheckID(j.cfg.NodeID); err != nil {
			return nil, fmt.Errorf("node-id %w", err)
		}
	}
	// The id is final once the node has state, and until then no cluster has taken it.
	if id := dir.Identity(); !id.HasState {
		if err := dir.SetServerID(string(serverid.New(id.NodeID, id.Instance))); err != nil {
			return nil, err
		}
	}
	settingsTellOfOthers := len(j.cfg.Addrs) > 0 || j.wantedSize() > 1
	m.awaitsOthers.Store(m.hadState && j.cfg.OldCopy && settingsTellOfOthers)
	m.former.list()
	if m.hadState && j.cfg.Bootstrap {
		j.log.Info("this node has state: bootstrap is ignored")
	}
	return m, nil
}

// NotePeer must be given every peer that the transport meets before the Raft node is open. Check goes by them.
func (m *Member) NotePeer(peer transport.Identity) {
	if !cluster.Supersedes(peer.ClusterID, m.dir.Identity().ClusterID) {
		return
	}
	select {
	case m.successors <- peer:
	default:
	}
}

// Check asks the other nodes whether Raft may start, and reports whether it should bootstrap a cluster. respAddr is
// this node's client address.
func (m *Member) Check(peers Peers, book *cluster.AddressBook, respAddr string) (bootstrap bool, err error) {
	m.respAddr = respAddr
	if m.hadState {
		return false, m.checkSuccessor(peers, book)
	}
	return m.checkBootstrap(), nil
}

// Attach supplies the Raft node and its peer port, which Start, Join and TendFormerData need.
func (m *Member) Attach(node Node, port Port) { m.node, m.port = node, port }

// Close stops the goroutines of Start and waits for them. It may be called more than once.
func (m *Member) Close() {
	m.stop()
	m.running.Wait()
}

// StoredIdentity returns the identity of a data directory, or of the former data in it. It returns the zero value
// if there is none.
func StoredIdentity(dir string) (storage.Identity, error) {
	id, err := identityIn(cmp.Or(storage.QuarantinePath(dir), dir))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, storage.ErrForeign) { // Open refuses a foreign directory.
		err = nil
	}
	return id, err
}

func identityIn(dir string) (id storage.Identity, err error) {
	err = storage.WithView(dir, func(v *storage.View) (err error) {
		id, err = v.Identity()
		return err
	})
	return id, err
}
