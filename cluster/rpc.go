package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// Methods of node-to-node calls. The numbers are part of the protocol between nodes and never change.
const (
	methodProbe     = 1  // read index and lease: probeRequest -> probeResponse, fixed binary
	methodAnnounce  = 2  // a node publishes its addresses: JSON announcement -> JSON announceResponse
	methodAdmin     = 3  // an operation for the leader: JSON AdminRequest -> nothing
	methodStatus    = 4  // nothing, or JSON true to include the dashboard -> JSON NodeStatus
	methodReadIndex = 5  // a follower's linearizable read: nothing -> confirmed index u64
	methodRemoved   = 6  // the leader notifies a removed node: nothing -> nothing
	methodPropose   = 7  // sent only by the first version: units -> forwardResult
	methodForward   = 8  // origin, serial, term, attempt, oldest attempt (u64 each), units -> forwardResult
	methodUnblock   = 9  // the body of an EntryUnblock -> nothing, once it is applied
	methodPresence  = 10 // the leader's long poll: origin u64 -> the responder's origin u64
	methodDigest    = 14 // the consistency check: JSON digest -> nothing
	methodAsk       = 21 // a script's questions for the leader: see Config.AnswerScript
	methodPutBack   = 24 // for the leader: JSON fsm.PutBack -> JSON command.Outcome
	methodPopUnseen = 25 // from the leader: JSON putback.Question -> JSON true or false
	methodParked    = 43 // an operation on a parked entry: JSON parkedRequest -> JSON parkedResponse
	methodProgress  = 20 // what members remember of each other: JSON rollback.Report -> the same
)

var errMalformed = errors.New("a node sent a malformed response")

// target returns the RPC destination for a member.
func (n *Node) target(s raft.Server) transport.Target {
	return transport.Target{NodeID: string(s.ID), Addr: n.book.Resolve(s)}
}

// leaderTarget returns the RPC destination for the leader. ok is false if none is known, or if it is this node, which
// happens between its election and the start of serving.
func (n *Node) leaderTarget() (to transport.Target, ok bool) {
	addr, id := n.raft.LeaderWithID()
	if id == "" || string(id) == n.cfg.NodeID {
		return to, false
	}
	return n.target(raft.Server{ID: id, Address: addr}), true
}

// call sends an RPC and waits for the response, until the deadline of ctx or else for callTimeout.
func (n *Node) call(ctx context.Context, to transport.Target, method byte, req []byte) ([]byte, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = n.cfg.Clock.Now().Add(callTimeout)
	}
	resp, _, err := n.callUntil(ctx, deadline, to, method, req)
	return resp, err
}

// callUntil sends an RPC and returns the response together with the responder's identity.
func (n *Node) callUntil(ctx context.Context, deadline time.Time, to transport.Target, method byte, req []byte) ([]byte, transport.Identity, error) {
	type result struct {
		resp []byte
		peer transport.Identity
		err  error
	}
	done := make(chan result, 1)
	n.cfg.Peers.Go(to, method, req, deadline, func(resp []byte, peer transport.Identity, err error) {
		done <- result{slices.Clone(resp), peer, err}
	})
	var r result
	select {
	case r = <-done:
	case <-ctx.Done():
		r.err = ctx.Err()
	case <-n.closing:
		r.err = command.ErrClosed
	}
	return r.resp, r.peer, r.err
}

const callTimeout = 3 * time.Second

func (n *Node) callJSON(ctx context.Context, to transport.Target, method byte, req, resp any) error {
	var body []byte
	if req != nil {
		var err error
		if body, err = json.Marshal(req); err != nil {
			return err
		}
	}
	out, err := n.call(ctx, to, method, body)
	if err != nil || resp == nil {
		return err
	}
	return json.Unmarshal(out, resp)
}
