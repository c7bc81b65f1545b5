package rpcfilter

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// hashicorp/raft v1.7.3 identifies candidates and leaders by the address in their message headers (requestVote and
// requestPreVote). Two nodes that used the same address in turn could therefore both get this node's vote in one term.
// To prevent that, the address is replaced with a name derived from the node ID. A vote stored by an older build
// matches no such name, so it is not granted again.

// namePrefix contains a space, so that a name never equals an address stored by an older build.
const namePrefix = "node "

func setSenderName(h *raft.RPCHeader) {
	if len(h.ID) > 0 {
		h.Addr = append([]byte(namePrefix), h.ID...)
	}
}

var errNoVote = errors.New("this node cannot vote, because its log does not have it as a member")

// identifySender replaces the sender's address in a message. It rejects vote requests until this node is admitted. Raft
// would grant them, and a candidate of an older build may have mistaken this node for its former self.
func (f *Filter) identifySender(command any) error {
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		if len(c.Entries) == 0 && c.PrevLogEntry == 0 { // only on heartbeats, which are infrequent
			f.cfg.Book.SetIfAbsent(serverid.Name(c.ID), string(c.Addr)) // this is how a joining node finds its leader
		}
		setSenderName(&c.RPCHeader)
	case *raft.InstallSnapshotRequest:
		setSenderName(&c.RPCHeader)
	case *raft.RequestVoteRequest:
		setSenderName(&c.RPCHeader)
		return f.mayVote()
	case *raft.RequestPreVoteRequest:
		setSenderName(&c.RPCHeader)
		return f.mayVote()
	}
	return nil
}

func (f *Filter) mayVote() error {
	if !f.host.Admitted() {
		return errNoVote
	}
	return nil
}
