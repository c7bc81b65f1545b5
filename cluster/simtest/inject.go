package simtest

import (
	"errors"
	"fmt"
	"math"

	"github.com/hashicorp/raft"
)

// SendSnapshot sends the member's newest snapshot to another member, as a leader would to a lagging follower.
func (m *Member) SendSnapshot(to *Member) error {
	p := m.process()
	return sendSnapshot(p.ep, m.Disk(), p.node.Status().Term, to.ID, to.process().ep.addr)
}

var errRejected = errors.New("the snapshot was not accepted")

func sendSnapshot(from *endpoint, d *Disk, term uint64, id, addr string) error {
	list, err := d.Snapshots().List()
	if err != nil || len(list) == 0 {
		return fmt.Errorf("%s has no snapshot (%w)", from.id, err)
	}
	meta, data, err := d.Snapshots().Open(list[0].ID)
	if err != nil {
		return err
	}
	defer data.Close()
	var resp raft.InstallSnapshotResponse
	req := &raft.InstallSnapshotRequest{
		RPCHeader: header(from.id, from.addr), SnapshotVersion: meta.Version, Term: term,
		LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}
	err = raftTransport{e: from}.InstallSnapshot(raft.ServerID(id), raft.ServerAddress(addr), req, &resp, data)
	if err == nil && !resp.Success {
		err = errRejected
	}
	return err
}

// SendCommit sends an empty AppendEntries with the given previous entry and commit index, bypassing partitions.
func (m *Member) SendCommit(to *Member, prev, prevTerm, commit uint64) (accepted bool, err error) {
	p, o := m.process(), to.process()
	req := commitRequest(p.ep, p.node.Status().Term, prev, prevTerm, commit)
	resp, err := inject[raft.AppendEntriesResponse](p.ep, o.ep, req)
	return err == nil && resp.Success, err
}

// AskVote sends the member a vote request from a fictitious candidate with the longest possible log. That log ends
// in the term of the member's last entry, because the member would call a candidate of a later one before it votes.
func (m *Member) AskVote(candidate, addr string, term uint64) (granted bool, err error) {
	ep := m.process().ep
	log := m.Disk().Log()
	index, err := log.LastIndex()
	if err != nil {
		return false, err
	}
	last := raft.Log{Term: term - 1} // This stands in for the entry of an empty log.
	if index > 0 {
		if err := log.GetLog(index, &last); err != nil {
			return false, err
		}
	}
	resp, err := inject[raft.RequestVoteResponse](ep, ep, &raft.RequestVoteRequest{
		RPCHeader: header(candidate, addr), Term: term, LastLogIndex: math.MaxUint64, LastLogTerm: last.Term,
	})
	return err == nil && resp.Granted, err
}

// inject delivers a request directly, bypassing delays and partitions, and waits for the response.
func inject[R any](from, to *endpoint, req any) (*R, error) {
	responses, err := from.dispatch(to, req, nil, nil)
	if err != nil {
		return nil, err
	}
	a := <-responses
	resp, _ := a.Response.(*R)
	return resp, a.Error
}

func header(id, addr string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(addr)}
}

func commitRequest(from *endpoint, term, prev, prevTerm, commit uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: header(from.id, from.addr), Term: term,
		PrevLogEntry: prev, PrevLogTerm: prevTerm, LeaderCommitIndex: commit,
	}
}
