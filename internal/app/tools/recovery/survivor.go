package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Survivor describes a cluster according to the data directory of one stopped node.
type Survivor struct {
	Dir       string `json:"dir"`
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id"`
	LogStore  string `json:"-"`
	Term      uint64 `json:"term"`
	// Shard is the id of the shard that the cluster forms, or empty if there are no other shards.
	Shard string `json:"shard,omitempty"`
	// SnapshotIndex is 0 without a snapshot. LastIndex and LastTerm identify the last entry in the log or snapshot.
	SnapshotIndex uint64 `json:"snapshot_index"`
	SnapshotTerm  uint64 `json:"snapshot_term"`
	LastIndex     uint64 `json:"last_index"`
	LastTerm      uint64 `json:"last_term"`
	// LastStamp is the leader's time in the newest entry, in milliseconds since 1970.
	LastStamp int64 `json:"last_time_ms"`
	// Committed is the last index known to be committed. Later entries may or may not have been.
	Committed uint64       `json:"committed_index"`
	Members   []lostMember `json:"members"`
	Problems  []string     `json:"problems"`
	// Archive is the URL of an archive that a member has announced, or empty.
	Archive     string       `json:"archive,omitempty"`
	self        *raft.Server // this node in the configuration, or nil if it is not a member
	interrupted bool         // an earlier recovery did not finish
	oldCopy     string       // see cluster.NodeStatus
	awaits      string       // likewise
	book        cluster.BookState
	running     []participant // the other members that answer, and can promise themselves to this recovery
	admin       *clusterclient.Admin
	pin         *dirpin.Pin
}

// lostMember is a member of the old cluster. Now describes the result of probing it.
type lostMember struct {
	ID       string `json:"id"`
	Voter    bool   `json:"voter"`
	RaftAddr string `json:"raft_addr"`
	RespAddr string `json:"resp_addr"`
	Now      string `json:"now"`

	instance             string   // empty if its server id is plain
	raftAddrs, respAddrs []string // addresses to probe
}

// Examine reads a data directory without changing it, and probes the other members with the login of a. The caller
// must close the result.
func Examine(ctx context.Context, a *clusterclient.Admin, dir string) (*Survivor, error) {
	s := &Survivor{Dir: dir, admin: a, pin: dirpin.New(dir)}
	if err := storage.WithView(dir, s.read); err != nil {
		s.Close()
		return nil, err
	}
	probeMembers(ctx, a, s)
	return s, nil
}

// Close releases the directory.
func (s *Survivor) Close() { s.pin.Close() }

// Check returns the reasons against a recovery. force overrides them, unless the node is not a member.
func (s *Survivor) Check(force bool) error {
	if len(s.Problems) > 0 && (!force || s.self == nil) {
		return errors.New("refused: " + strings.Join(s.Problems, "; "))
	}
	return nil
}

// CheckArchive refuses to do without the writes that only the cluster's archive has, unless the options give them up.
func (s *Survivor) CheckArchive(o Options) error {
	if s.Archive == "" || o.NoArchive {
		return nil
	}
	way := `start this node, and run "redoubt cluster recover" with its --addr`
	if s.Shard != "" { // Unfenced, an old copy would serve slots that it has given away since.
		way += ", unless this directory is an old copy, which must not start before its recovery"
	}
	return fmt.Errorf("refused: the archive at %s may have newer writes, which the recovery of a stopped node does not read. "+
		"To keep them, %s. A restore of the archive keeps them too. --no-archive does without them", terminal.Sanitize(s.Archive), way)
}

func (s *Survivor) read(v *storage.View) error {
	id, err := v.Identity()
	if err != nil {
		return err
	}
	if !id.HasState {
		return fmt.Errorf("%s has never been in a cluster: there is nothing to recover", s.Dir)
	}
	s.NodeID, s.ClusterID, s.LogStore, s.interrupted = id.NodeID, id.ClusterID, id.LogStore, id.Recovering
	if id.SupersededBy != "" {
		s.ClusterID = id.SupersededBy
		s.addProblem("its cluster was recovered on another node already, as %s: start that one, and this one with --rejoin", id.SupersededBy)
	}
	if id.CopyOf != "" {
		s.addProblem("it is a clone, and lacks what the original has stored since: recover from the original if that still exists")
	}
	vote, err := v.Vote()
	if err != nil {
		return err
	}
	s.Term = vote.Term
	if v.HasShards() {
		s.Shard = slots.ShardID(s.ClusterID)
	}
	if err := v.Book(&s.book); err != nil && !errors.Is(err, storage.ErrDamaged) {
		return err // Only a damaged address book is tolerated.
	}
	var progress struct {
		Behind string `json:"behind"`
		Awaits string `json:"awaits"`
	}
	if v.Progress(&progress) == nil { // The node itself does without a damaged file, too.
		s.oldCopy, s.awaits = progress.Behind, progress.Awaits
	}
	snaps, err := v.Snapshots()
	if err != nil {
		return err
	}
	var members raft.Configuration
	archives := map[string]string{}
	for _, f := range snaps {
		if f.Err == nil {
			if err := readArchives(f.Path, archives); err != nil {
				return fmt.Errorf("read %s: %w", f.Path, err)
			}
			members = f.Meta.Configuration
			s.SnapshotIndex, s.SnapshotTerm = f.Meta.Index, f.Meta.Term
			break
		}
	}
	s.LastIndex, s.LastTerm = s.SnapshotIndex, s.SnapshotTerm
	clients, err := s.readLog(v, &members, archives)
	s.Committed = min(max(v.Committed(), s.SnapshotIndex), s.LastIndex)
	s.setMembers(members, clients)
	for _, m := range s.Members {
		s.Archive = cmp.Or(s.Archive, archives[m.ID])
	}
	return err
}

// readArchives notes the archive of each member in a snapshot. The members' records are in its first field.
func readArchives(snapshot string, archives map[string]string) error {
	f, err := os.Open(snapshot)
	if err != nil {
		return err
	}
	defer f.Close()
	in, err := rdb.NewReader(f)
	if err != nil {
		return err
	}
	first, err := in.Next()
	if err != nil {
		return err
	}
	var state struct {
		Members []fsm.Member `json:"members"`
	}
	err = json.Unmarshal(first.Value, &state)
	for _, m := range state.Members {
		archives[m.ID] = m.Archive.URL
	}
	return err
}

// readLog finds the last entry, the latest configuration, where the members serve clients, and their archives.
func (s *Survivor) readLog(v *storage.View, members *raft.Configuration, archives map[string]string) (clients map[string]string, err error) {
	clients = make(map[string]string)
	err = v.Log(0, func(e storage.LogEntry) bool {
		if e.Index > s.LastIndex {
			s.LastIndex, s.LastTerm = e.Index, e.Term
		}
		switch {
		case e.Type == raft.LogConfiguration && e.Index > s.SnapshotIndex:
			*members = storage.DecodeConfiguration(e.Data)
		case e.Type == raft.LogCommand:
			h, body, err := fsm.DecodeEntry(e.Data)
			if err != nil {
				return true // A newer version wrote the entry; the node reports that when it starts.
			}
			s.LastStamp = h.Time
			if h.Kind == fsm.EntrySlots { // The book of shards is saved a little later.
				s.Shard = slots.ShardID(s.ClusterID)
			}
			var m fsm.Member
			if h.Kind == fsm.EntryMember && json.Unmarshal(body, &m) == nil {
				clients[m.ID], archives[m.ID] = m.RespAddr, m.Archive.URL
			}
		}
		return true
	})
	return clients, err
}

func (s *Survivor) setMembers(c raft.Configuration, clients map[string]string) {
	for _, server := range c.Servers {
		id, instance := serverid.Split(server.ID)
		if id == s.NodeID {
			s.self = &server
		}
		known := s.book.Nodes[id]
		s.Members = append(s.Members, lostMember{
			ID: id, Voter: server.Suffrage == raft.Voter, instance: instance,
			RaftAddr: cmp.Or(known.Addr, string(server.Address)), RespAddr: cmp.Or(clients[id], known.Resp),
			raftAddrs: []string{known.Addr, string(server.Address)}, respAddrs: []string{clients[id], known.Resp},
		})
	}
	slices.SortFunc(s.Members, func(a, b lostMember) int { return cmp.Compare(a.ID, b.ID) })
}

func (s *Survivor) addProblem(format string, args ...any) {
	s.Problems = append(s.Problems, fmt.Sprintf(format, args...))
}

func (s *Survivor) voters() int {
	n := 0
	for _, m := range s.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// Recover writes the single-node configuration to the directory and returns the new cluster id. Unless force is set, it
// first takes the promises of this node and of those that run, and fails if another recovery has them.
func (s *Survivor) Recover(ctx context.Context, force bool) (clusterID string, err error) {
	if err := s.checkUnchanged(); err != nil {
		return "", err
	}
	d, err := storage.Open(storage.Options{Path: s.Dir, CheckPath: s.pin.Check, NodeID: s.NodeID, LogStore: s.LogStore, KeepOwner: true})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if st, err := d.LogStats(); err != nil || max(st.LastIndex, s.SnapshotIndex) != s.LastIndex {
		return "", errors.Join(err, s.changedError())
	}
	now := time.Now()
	t := agreement.Takeover{
		From: s.ClusterID, To: cluster.NextGeneration(s.ClusterID, now, s.LastStamp, rand.Uint64()), Term: s.Term + 1,
		Survivor: s.NodeID, Last: agreement.Position{Term: s.LastTerm, Index: s.LastIndex}, Force: force, Alone: true,
	}
	if err := s.takePromises(ctx, d.Stable(), t); err != nil && !force {
		return "", fmt.Errorf("refused: %w", err)
	}
	s.self.ID = d.Identity().RaftID() // The configuration may name its former self.
	entries, err := cluster.RecoveryEntries(s.LastIndex, t.Term, max(now.UnixMilli(), s.LastStamp), t.To, *s.self)
	if err != nil {
		return "", err
	}
	table, _ := d.LoadShards() // A damaged table leaves only the log to tell that this is a shard.
	if entries, err = clusterclient.FenceRecovery(entries, table); err != nil {
		return "", err
	}
	return t.To, d.Recover(t.To, t.Term, entries)
}

// checkUnchanged reads the directory again, because the operator may have taken long to confirm the plan. The pin alone
// would miss an earlier copy of this node's files, and a node that has run meanwhile.
func (s *Survivor) checkUnchanged() error {
	now := &Survivor{Dir: s.Dir}
	readErr := storage.WithView(s.Dir, now.read)
	if err := cmp.Or(s.pin.Check(), readErr); err != nil {
		return err
	}
	sameNode := now.NodeID == s.NodeID && now.ClusterID == s.ClusterID
	sameLog := now.Term == s.Term && now.LastIndex == s.LastIndex && now.LastTerm == s.LastTerm
	if !sameNode || !sameLog {
		return s.changedError()
	}
	return nil
}

func (s *Survivor) changedError() error {
	return fmt.Errorf("%s has changed since it was read; run the command again", s.Dir)
}

// takePromises runs both phases. The command acts for the stopped node, whose directory it has locked.
func (s *Survivor) takePromises(ctx context.Context, stable agreement.StableStore, t agreement.Takeover) error {
	local, err := agreement.LoadPromise(stable, t.Last)
	if err != nil {
		return err
	}
	t.Members = append(idsOf(s.running), s.NodeID)
	attempt := func(ballot uint64) error {
		t.Ballot = ballot
		if err := local.Prepare(ballot); err != nil {
			return err
		}
		if err := local.Save(stable); err != nil {
			return err
		}
		if err := sendToAll(ctx, s.admin, s.running, clusterclient.OpPrepareTakeover, t); err != nil {
			return err
		}
		if err := local.Give(t); err != nil {
			return err
		}
		return sendToAll(ctx, s.admin, s.running, clusterclient.OpExpectTakeover, t)
	}
	err = bid(ctx, local.Ballot, attempt, func(d time.Duration) bool { return !tick.Sleep(ctx, d) })
	if clusterclient.IsUnavailable(err) {
		return nil // The recovery of a directory needs no right to administer the nodes that run.
	}
	return err
}
