package cluster

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/transport"
)

// Methods of node-to-node calls. The numbers are part of the protocol between nodes and never change.
const (
	methodProbe     = 1  // read index and lease: probeRequest -> probe, fixed binary
	methodAnnounce  = 2  // a node publishes its addresses: JSON announcement -> JSON announceResponse
	methodAdmin     = 3  // an operation for the leader: JSON AdminRequest -> nothing
	methodStatus    = 4  // nothing, or JSON true to include the dashboard -> JSON NodeStatus
	methodReadIndex = 5  // a follower's linearizable read: nothing -> confirmed index u64
	methodRemoved   = 6  // the leader notifies a removed node: nothing -> nothing
	methodPropose   = 7  // sent only by the first release: units -> forwardResult
	methodForward   = 8  // origin, serial, term, attempt, oldest attempt (u64 each), units -> forwardResult
	methodUnblock   = 9  // the body of an EntryUnblock -> nothing, once it is applied
	methodPresence  = 10 // the leader's long poll: origin u64 -> the responder's origin u64
	methodDigest    = 14 // the consistency check: JSON digest -> nothing
)

// probeResponse is encoded as five little-endian u64: term, last log index, applied index, milliseconds since the last
// contact with the leader, and the wall clock in milliseconds. The vote promise counts from that contact.
type probeResponse struct {
	term, lastIndex, applied uint64
	contactAge               time.Duration
	wallMillis               int64
}

const probeBytes = 40

func (p probeResponse) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, p.term)
	dst = binary.LittleEndian.AppendUint64(dst, p.lastIndex)
	dst = binary.LittleEndian.AppendUint64(dst, p.applied)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(p.contactAge/time.Millisecond))
	return binary.LittleEndian.AppendUint64(dst, uint64(p.wallMillis))
}

var errMalformed = errors.New("a node sent a malformed response")

func decodeProbe(b []byte) (probeResponse, error) {
	if len(b) != probeBytes {
		return probeResponse{}, errMalformed
	}
	return probeResponse{
		term:       binary.LittleEndian.Uint64(b),
		lastIndex:  binary.LittleEndian.Uint64(b[8:]),
		applied:    binary.LittleEndian.Uint64(b[16:]),
		contactAge: time.Duration(binary.LittleEndian.Uint64(b[24:])) * time.Millisecond,
		wallMillis: int64(binary.LittleEndian.Uint64(b[32:])),
	}, nil
}

// noContact is the contact age reported to a node that is not this node's leader. It promises nothing.
const noContact = time.Hour

// handleProbe runs on the transport's goroutine, so it never waits for Raft. It gives this node's leader the requested
// vote promise. The probe is itself a contact, so the contact age is zero, or the amount by which the promise falls
// short.
func (n *Node) handleProbe(peer transport.Identity, req, dst []byte) ([]byte, error) {
	before := n.leadership()
	p := probeResponse{term: before.term, contactAge: noContact}
	if before.id != "" && string(before.id) == peer.NodeID {
		short := n.givePromise(req)
		if n.leadership() == before { // otherwise this node may already be voting for another
			p.contactAge = short
		}
	}
	p.lastIndex, p.applied, p.wallMillis = n.raft.LastIndex(), n.logs.Durable(n.raft.AppliedIndex()), n.cfg.Clock.Now().UnixMilli()
	return p.append(dst), nil
}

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
		r.err = ErrClosed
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

// probeRequest encodes a probe that requests a promise of the given length, or none for zero. Older builds send an
// empty body, and treat every probe as a request for Profile.VotePromise.
func probeRequest(promise time.Duration) []byte {
	return binary.LittleEndian.AppendUint32(nil, uint32(promise/time.Millisecond))
}
