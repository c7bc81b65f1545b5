// Package peerrpc holds the method numbers of calls between nodes, and a client that waits for their responses. Raft's
// own messages do not pass through it.
package peerrpc

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
)

// Timeout is how long a call may take unless its context has a deadline.
const Timeout = 3 * time.Second

// ErrMalformed is returned for a response that cannot be decoded.
var ErrMalformed = errors.New("a node sent a malformed response")

// Network sends requests; see cluster.Peers.
type Network interface {
	// Go sends a request and returns at once. done runs exactly once, on the transport's goroutine, and must not block.
	Go(to transport.Target, method byte, req []byte, deadline time.Time,
		done func(resp []byte, peer transport.Identity, err error))
}

// Client calls other nodes. It is safe for concurrent use, and its fields do not change.
type Client struct {
	Network
	Self         string                                     // this node's ID
	Now          func() time.Time                           // the node's clock
	Resolve      func(raft.Server) string                   // a member's current address
	Instance     func(name string) string                   // a member's data directory, or ""; optional
	LeaderWithID func() (raft.ServerAddress, raft.ServerID) // Raft's method of that name
	Closing      <-chan struct{}                            // ends all calls with command.ErrClosed
}

// Target returns the RPC destination for a member. Only the data directory in this node's configuration can answer.
func (c *Client) Target(s raft.Server) transport.Target {
	to := c.TargetByID(s)
	if c.Instance != nil {
		to.Instance = c.Instance(to.NodeID)
	}
	return to
}

// TargetByID returns the RPC destination for a node whose log may be newer than this node's configuration, such as a
// leader. Any data directory can answer, unless the id names one.
func (c *Client) TargetByID(s raft.Server) transport.Target {
	name, instance := serverid.Split(s.ID)
	s.ID = raft.ServerID(name)
	return transport.Target{NodeID: name, Instance: instance, Addr: c.Resolve(s)}
}

// Leader returns the RPC destination for the leader. ok is false if none is known, or if it is this node, which
// happens between its election and the start of serving.
func (c *Client) Leader() (to transport.Target, ok bool) {
	addr, id := c.LeaderWithID()
	if id == "" || serverid.Name(id) == c.Self {
		return to, false
	}
	return c.TargetByID(raft.Server{ID: id, Address: addr}), true
}

// Call sends an RPC and waits for the response, until the deadline of ctx or else for Timeout.
func (c *Client) Call(ctx context.Context, to transport.Target, method byte, req []byte) ([]byte, error) {
	resp, _, err := c.CallUntil(ctx, c.deadline(ctx), to, method, req)
	return resp, err
}

// CallUntil sends an RPC and returns the response together with the responder's identity.
func (c *Client) CallUntil(ctx context.Context, deadline time.Time, to transport.Target, method byte,
	req []byte,
) ([]byte, transport.Identity, error) {
	return c.call(ctx, deadline, to, method, req, nil)
}

// ErrLeaderReplaced ends a call to a leader that has a successor. The request may or may not have been carried out.
var ErrLeaderReplaced = errors.New("the leader was replaced before it answered")

// leaderCheckPeriod is how often a call to the leader looks whether another node leads.
const leaderCheckPeriod = 50 * time.Millisecond

// CallLeader is Call for a target that Leader returned. It gives up with ErrLeaderReplaced once another node leads,
// because a leader that is frozen or cut off leaves the call unanswered for much longer than an election takes.
func (c *Client) CallLeader(ctx context.Context, leader transport.Target, method byte, req []byte) ([]byte, error) {
	return c.CallLeaderUntil(ctx, c.deadline(ctx), leader, method, req)
}

// CallLeaderUntil is CallLeader with a deadline by the node's clock.
func (c *Client) CallLeaderUntil(ctx context.Context, deadline time.Time, leader transport.Target, method byte,
	req []byte,
) ([]byte, error) {
	checks := time.NewTicker(leaderCheckPeriod)
	defer checks.Stop()
	resp, _, err := c.call(ctx, deadline, leader, method, req, checks.C)
	return resp, err
}

func (c *Client) deadline(ctx context.Context) time.Time {
	if deadline, ok := ctx.Deadline(); ok {
		return deadline
	}
	return c.Now().Add(Timeout)
}

// call sends an RPC and waits. At each of leaderChecks, which may be nil, it gives up if a node other than to leads.
func (c *Client) call(ctx context.Context, deadline time.Time, to transport.Target, method byte, req []byte,
	leaderChecks <-chan time.Time,
) ([]byte, transport.Identity, error) {
	type result struct {
		resp []byte
		peer transport.Identity
		err  error
	}
	done := make(chan result, 1)
	c.Network.Go(to, method, req, deadline, func(resp []byte, peer transport.Identity, err error) {
		done <- result{slices.Clone(resp), peer, err}
	})
	for {
		var r result
		select {
		case r = <-done:
		case <-ctx.Done():
			r.err = ctx.Err()
		case <-c.Closing:
			r.err = command.ErrClosed
		case <-leaderChecks:
			if _, id := c.LeaderWithID(); id == "" || serverid.Name(id) == to.NodeID {
				continue
			}
			r.err = ErrLeaderReplaced
		}
		return r.resp, r.peer, r.err
	}
}

// CallJSON is Call with JSON bodies. If req is nil the request is empty, and if resp is nil the response is ignored.
func (c *Client) CallJSON(ctx context.Context, to transport.Target, method byte, req, resp any) error {
	var body []byte
	if req != nil {
		var err error
		if body, err = json.Marshal(req); err != nil {
			return err
		}
	}
	out, err := c.Call(ctx, to, method, body)
	if err != nil || resp == nil {
		return err
	}
	return json.Unmarshal(out, resp)
}
