package shard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/transport"
)

// Methods of calls between shards. The numbers are part of the protocol between nodes and never change. From
// methodGossip on, the bodies named here travel in a request and a response, as JSON, and may be repeated. Old
// releases have used the numbers that are missing.
const (
	methodPull     = transport.ShardMethodMin      // see pullRequest
	methodGossip   = transport.ShardMethodMin + 2  // gossip -> gossipReply
	methodTable    = transport.ShardMethodMin + 3  // the same, from a leader to its follower
	methodExchange = transport.ShardMethodMin + 4  // statement -> statement
	methodStatus   = transport.ShardMethodMin + 5  // nothing -> slots.ShardStatus
	methodAdmin    = transport.ShardMethodMin + 6  // slots.Request -> nothing
	methodJoin     = transport.ShardMethodMin + 7  // invitation -> the shard's id
	methodReach    = transport.ShardMethodMin + 9  // the sender's peerNodes -> the receiver's
	methodDial     = transport.ShardMethodMin + 10 // peerNodes -> nothing
	methodDefined  = transport.ShardMethodMin + 11 // nothing -> definitions.Set
	methodSearch   = transport.ShardMethodMin + 12 // allshards.Query -> allshards.Answer
	methodIndexes  = transport.ShardMethodMin + 13 // allshards.Call -> allshards.Answer
	methodOrder    = transport.ShardMethodMin + 14 // the same, for all shards; to the one that orders the changes
	methodCatalog  = transport.ShardMethodMin + 15 // nothing -> allshards.Catalog
	methodNotice   = transport.ShardMethodMin + 16 // allshards.Notice -> nothing
	methodRemoved  = transport.ShardMethodMin + 17 // a shard's id -> whether it was removed; from an empty node
	methodRemind   = transport.ShardMethodMin + 18 // gossip -> nothing
	methodMail     = transport.ShardMethodMin + 19 // not in JSON; see sendMail
	methodMembers  = transport.ShardMethodMin + 20 // nothing -> []link.Member
	methodPin      = transport.ShardMethodMin + 21 // link.Pin -> whether it holds

	methodAccess       = transport.ShardMethodMin + 22 // accessVersion -> access
	methodFollow       = transport.ShardMethodMin + 23 // nothing -> whether the shard follows the first
	methodChangeAccess = transport.ShardMethodMin + 24 // calls -> accessChange; to the first shard
	methodAgreed       = transport.ShardMethodMin + 25 // nothing -> keptsettings.Values
	methodMemberStatus = transport.ShardMethodMin + 26 // nothing -> cluster.ClusterStatus
)

func (m *Manager) registerHandlers() {
	m.handlers = map[byte]handler{
		methodGossip:   serve(m, m.onLeader, m.handleGossip),
		methodTable:    serve(m, m.fromOwnLeader, m.handleTable),
		methodExchange: serve(m, m.onConfirmedLeader, m.handleExchange),
		methodStatus:   serve(m, m.onConfirmedLeader, m.handleStatus),
		methodAdmin:    serve(m, m.onConfirmedLeader, m.handleAdmin),
		methodJoin:     serve(m, m.onConfirmedLeader, m.handleJoin),
		methodReach:    serve(m, m.onConfirmedLeader, m.handleReach),
		methodDial:     serve(m, onAnyNode, m.handleDial),
		methodDefined:  serve(m, m.onConfirmedLeader, m.handleDefined),
		methodSearch:   serve(m, m.onConfirmedLeader, m.handleSearch),
		methodIndexes:  serve(m, m.onConfirmedLeader, m.handleIndexes),
		methodOrder:    serve(m, m.onConfirmedLeader, m.handleOrder),
		methodCatalog:  serve(m, m.onConfirmedLeader, m.handleCatalog),
		methodNotice:   serve(m, m.onLeader, m.handleNotice),
		methodRemoved:  serve(m, onAnyNode, m.handleRemoved),
		methodMail:     m.handleMail,
		methodRemind:   serve(m, onAnyNode, m.handleRemind),
		methodMembers:  serve(m, m.onLeader, m.handleMembers),
		methodPin:      serve(m, m.onConfirmedLeader, m.handlePin),

		methodAccess:       serve(m, m.onConfirmedLeader, m.handleAccess),
		methodFollow:       serve(m, m.onConfirmedLeader, m.handleFollow),
		methodChangeAccess: serve(m, m.onConfirmedLeader, m.handleChangeAccess),
		methodAgreed:       serve(m, m.onConfirmedLeader, m.handleAgreed),
		methodMemberStatus: serve(m, m.onConfirmedLeader, m.handleMemberStatus),
	}
	for method, h := range m.handlers {
		m.cfg.Peers.Handle(method, func(peer transport.Identity, req []byte) ([]byte, error) { return h(m.ctx, peer, req) })
	}
}

func timeoutOf(method byte) time.Duration {
	switch method {
	case methodSearch, methodOrder:
		return searchTimeout
	case methodAdmin, methodIndexes, methodChangeAccess:
		return 3 * callTimeout
	case methodExchange, methodJoin, methodReach, methodDial, methodCatalog, methodAccess, methodFollow,
		methodMemberStatus:
		return callTimeout
	}
	return queryTimeout
}

type request[T any] struct {
	// Cluster is the sender's cluster of shards. It is empty only before the sender has one.
	Cluster string `json:"cluster,omitempty"`
	// To is the shard that is meant. It is empty only in the first invitation.
	To string `json:"to,omitempty"`
	// Follows is the cluster id of the generation of that shard which the sender follows, or empty. With OrSuccessor, a
	// generation that might replace it may answer too.
	Follows     string `json:"follows,omitempty"`
	OrSuccessor bool   `json:"or_successor,omitempty"`
	Body        T      `json:"body"`

	from string // the sender's shard, by its handshake
}

type response struct {
	Body     any    `json:"body,omitempty"`
	Error    string `json:"error,omitempty"`
	TryAgain bool   `json:"try_again,omitempty"`
	// Elsewhere is set by a node that is not the right one to ask. It names its leader if it knows one.
	Elsewhere  bool   `json:"elsewhere,omitempty"`
	LeaderName string `json:"leader_name,omitempty"`
	LeaderAddr string `json:"leader_addr,omitempty"`
}

func (r *response) err() error {
	switch {
	case r.Error == "":
		return nil
	case r.TryAgain || r.Elsewhere:
		return transient{errors.New(r.Error)}
	}
	return errors.New(r.Error)
}

// ErrTryAgain matches the errors after which repeating a request may help. The request may have taken effect.
var ErrTryAgain = errors.New("try again")

// transient makes an error match ErrTryAgain without changing its text.
type transient struct{ error }

func (e transient) Unwrap() []error { return []error{e.error, ErrTryAgain} }

type handler func(ctx context.Context, peer transport.Identity, req []byte) ([]byte, error)

// serve wraps h in the checks that every request passes. admit says whether this node is the right one to answer.
func serve[In, Out any](m *Manager, admit func(transport.Identity) error, h func(context.Context, request[In]) (Out, error)) handler {
	return func(ctx context.Context, peer transport.Identity, body []byte) ([]byte, error) {
		var req request[In]
		if err := json.Unmarshal(body, &req); err != nil {
			return nil, err
		}
		req.from = slots.ShardID(peer.ClusterID)
		self := m.node.ShardID()
		if req.To != "" && req.To != self {
			if self != "" && m.machine.Slots() == nil && m.node.Leading() {
				m.node.NoteConflict(fmt.Sprintf("other shards expect shard %s at this cluster's addresses; it was begun "+
					"on empty directories, and has none of that shard's keys", req.To))
			}
			if self == "" && m.cfg.OnVacancy != nil {
				m.noteVacancy(peer, req.Cluster, req.To, req.Body)
			}
			return nil, errWrongShard
		}
		if s := m.machine.Slots(); s != nil && req.Cluster != s.Cluster && req.from != self {
			return json.Marshal(response{Error: "it is a shard of another cluster, " + s.Cluster})
		}
		if err := admit(peer); err != nil {
			leader, _ := m.node.LeaderTarget()
			return json.Marshal(response{Error: err.Error(), Elsewhere: true, LeaderName: leader.NodeID, LeaderAddr: leader.Addr})
		}
		if !m.mayAnswerFor(req.Follows, req.OrSuccessor) {
			return json.Marshal(response{Error: errOtherGeneration.Error(), Elsewhere: true})
		}
		out, err := h(ctx, req)
		if err != nil {
			return json.Marshal(response{Error: err.Error(), TryAgain: errors.Is(err, ErrTryAgain)})
		}
		return json.Marshal(response{Body: out})
	}
}

var errNoLeader = errors.New("the shard has no leader at the moment")

func onAnyNode(transport.Identity) error { return nil }

// onLeader leaves out a witness, which leads only until it has handed over and to which no client must be sent.
func (m *Manager) onLeader(transport.Identity) error {
	if !m.node.Leading() || m.node.Self().Witness {
		return errNoLeader
	}
	return nil
}

func (m *Manager) onConfirmedLeader(peer transport.Identity) error {
	if m.node.ConfirmRead() != nil {
		return errNoLeader
	}
	return m.onLeader(peer)
}

func (m *Manager) fromOwnLeader(peer transport.Identity) error {
	leader, known := m.node.LeaderTarget()
	if !known || leader.NodeID != peer.NodeID || slots.ShardID(peer.ClusterID) != m.node.ShardID() {
		return errors.New("the sender is not this node's leader")
	}
	return nil
}
