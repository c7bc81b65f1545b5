package takeover

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Order moves a stopped node into a recovered cluster. It is an error, because it ends the running node like one.
type Order struct {
	agreement.Takeover
	entries func() io.Reader   // the staged entries; nil unless this node is the survivor
	held    agreement.Position // the end of the survivor's log when it accepted the order
}

func (o *Order) Error() string { return "this node restarts in the recovered cluster " + o.To }

// Execute changes the data directory, which must be closed.
func (o *Order) Execute(opts storage.Options, now time.Time) (err error) {
	d, err := storage.Open(opts)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	last, err := lastEntry(d)
	if err != nil {
		return err
	}
	if last.Term >= o.Term {
		return errors.New("the node has received entries of a new leader since the recovery was planned")
	}
	if o.Ballot != 0 && last.Compare(o.Last) > 0 { // The new cluster would overwrite them.
		return errors.New("the node has received entries since the recovery was planned")
	}
	if last.Compare(o.held) < 0 { // The new cluster would lack acknowledged writes.
		return dirpin.Refusal(errors.New("the node's log is shorter than when the recovery was planned"))
	}
	term, err := d.Stable().GetUint64(termKey)
	if err != nil {
		return err
	}
	if o.entries == nil {
		// Raft repairs this log like any other: all its terms are older than those of the new cluster.
		return d.Recover(o.To, term, nil)
	}
	term = max(o.Term, term+1)
	if err := d.Stable().SetUint64(termKey, term-1); err != nil { // No entry may be newer than the node's term.
		return err
	}
	if err := o.graft(d); err != nil {
		return fmt.Errorf("add the archived entries: %w", err)
	}
	end, err := endOf(d)
	if err != nil {
		return err
	}
	if len(o.Voters) == 0 && o.Ballot != 0 {
		end.servers = slices.DeleteFunc(end.servers, func(s raft.Server) bool { return !slices.Contains(o.Members, nodeID(s)) })
	}
	if !slices.ContainsFunc(end.servers, func(s raft.Server) bool { return nodeID(s) == d.Identity().NodeID }) {
		return errors.New("by the archived entries this node was removed from its cluster")
	}
	entries, err := cluster.SiteRecoveryEntries(
		end.index, term, max(now.UnixMilli(), end.stamp), o.To, d.Identity().RaftID(), end.servers, o.Voters)
	if err != nil {
		return err
	}
	table, _ := d.LoadShards() // A damaged table leaves only the log to tell that this is a shard.
	if entries, err = clusterclient.FenceRecovery(entries, table); err != nil {
		return err
	}
	return d.Recover(o.To, term, entries)
}

// nodeID returns the name by which people and commands know a server.
func nodeID(s raft.Server) string { return serverid.Name(s.ID) }

// termKey is Raft's key for the current term.
var termKey = []byte("CurrentTerm")

// logEnd describes the end of a log or, if the log has nothing newer, of the newest snapshot.
type logEnd struct {
	index, term uint64
	stamp       int64 // of the newest entry that has one
	servers     []raft.Server
}

func newestSnapshot(d *storage.Dir) (raft.SnapshotMeta, error) {
	all, err := d.Snapshots().List()
	if err != nil || len(all) == 0 {
		return raft.SnapshotMeta{}, err
	}
	return *all[0], nil
}

// lastEntry returns the position of the last entry in the log or, if the log has nothing newer, in the newest snapshot.
func lastEntry(d *storage.Dir) (agreement.Position, error) {
	snapshot, err1 := newestSnapshot(d)
	last, err2 := d.Log().LastIndex()
	if err := errors.Join(err1, err2); err != nil || last <= snapshot.Index {
		return agreement.Position{Term: snapshot.Term, Index: snapshot.Index}, err
	}
	var e raft.Log
	err := d.Log().GetLog(last, &e)
	return agreement.Position{Term: e.Term, Index: last}, err
}

func endOf(d *storage.Dir) (logEnd, error) {
	snapshot, err1 := newestSnapshot(d)
	last, err2 := d.Log().LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return logEnd{}, err
	}
	end := logEnd{index: snapshot.Index, term: snapshot.Term}
	for index := last; index > snapshot.Index && (end.servers == nil || end.stamp == 0); index-- {
		var e raft.Log
		if err := d.Log().GetLog(index, &e); err != nil {
			return end, fmt.Errorf("entry %d: %w", index, err)
		}
		if index == last {
			end.index, end.term = index, e.Term
		}
		if e.Type == raft.LogConfiguration && end.servers == nil {
			end.servers = storage.DecodeConfiguration(e.Data).Servers
		}
		end.stamp = max(end.stamp, archive.Entry{Type: uint8(e.Type), Data: e.Data}.Time())
	}
	if end.servers == nil {
		end.servers = snapshot.Configuration.Servers
	}
	return end, nil
}

// staged yields the staged entries, and fails unless they are consecutive and older than the new cluster.
func (o *Order) staged() iter.Seq2[*raft.Log, error] {
	return func(yield func(*raft.Log, error) bool) {
		var previous uint64
		for r := o.entries(); ; previous++ {
			e, err := clusterclient.ReadStaged(r)
			if err == io.EOF {
				return
			}
			if previous == 0 {
				previous = e.Index - 1
			}
			if err == nil && (e.Index != previous+1 || e.Term >= o.Term) {
				err = fmt.Errorf("entry %d of term %d is out of place", e.Index, e.Term)
			}
			entry := &raft.Log{Index: e.Index, Term: e.Term, Type: raft.LogType(e.Type), Data: e.Data}
			if !yield(entry, err) || err != nil {
				return
			}
		}
	}
}

// firstNew returns the index of the first staged entry that the log lacks or has otherwise, or 0 if there is none. The
// archive holds only committed entries, so it wins over a tail that is not known to be committed. The entry before
// must be known to be the same in both.
func (o *Order) firstNew(d *storage.Dir) (index uint64, _ error) {
	snapshot, err := newestSnapshot(d)
	if err != nil {
		return 0, err
	}
	committed := max(d.Committed(), snapshot.Index)
	agreed := committed
	for e, err := range o.staged() {
		if err != nil {
			return 0, err
		}
		if index != 0 {
			continue // The rest is read for its errors.
		}
		var own raft.Log
		switch err := d.Log().GetLog(e.Index, &own); {
		case err != nil && !errors.Is(err, raft.ErrLogNotFound):
			return 0, err
		case err != nil && e.Index <= snapshot.Index:
		case err == nil && own.Term == e.Term && own.Type == e.Type && bytes.Equal(own.Data, e.Data):
			agreed = max(agreed, e.Index)
		case e.Index != agreed+1:
			return 0, fmt.Errorf("the archive does not continue this node's log at entry %d: "+
				"it has another history; recover without it (--no-archive)", e.Index)
		default:
			index = e.Index
		}
	}
	return index, nil
}

// graftBytesGoal is how much of the staged entries is appended with one sync.
const graftBytesGoal = 8 << 20

// graft makes the log continue with the staged entries. Whenever it is interrupted, the log is one that a leader could
// have sent.
func (o *Order) graft(d *storage.Dir) error {
	from, err := o.firstNew(d)
	if err != nil || from == 0 {
		return err
	}
	last, err := d.Log().LastIndex()
	if err == nil && from <= last {
		err = d.Log().DeleteRange(from, last)
	}
	if err != nil {
		return err
	}
	var batch []*raft.Log
	size := 0
	for e, err := range o.staged() {
		if err == nil && size >= graftBytesGoal {
			err, batch, size = d.Log().StoreLogs(batch), nil, 0
		}
		if err != nil {
			return err
		}
		if e.Index >= from {
			batch, size = append(batch, e), size+len(e.Data)
		}
	}
	return d.Log().StoreLogs(batch)
}
