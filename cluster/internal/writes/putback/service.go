package putback

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node that a Service runs on. Any goroutine may call it.
type Host interface {
	// Leading reports whether the node serves as the leader.
	Leading() bool
	// Servers returns Raft's latest configuration.
	Servers() []raft.Server
	// WaitApplied waits until the node has applied an index.
	WaitApplied(ctx context.Context, index uint64) error
	// NotifyCommit sends the leader's commit index to the followers.
	NotifyCommit()
	// HoldWrites and Submit are those of Leader.
	HoldWrites(ctx context.Context) (last uint64, release func(), ok bool)
	Submit(kind fsm.EntryKind, body []byte) (wait func() (uint64, error))
}

// Config configures a Service. All fields are required.
type Config struct {
	Host          Host
	Machine       *fsm.Machine
	RPC           *peerrpc.Client
	Group         *lifecycle.Group
	Suspicion     time.Duration // api.Profile.Suspicion
	EntryBytesMax int
	// Inherited is the end of the log before this process received any entry. A pop up to there never counts as unseen,
	// because the node's previous process may have shown it to a client.
	Inherited uint64
}

// Service is one node's part in put-backs: it requests them, runs them while it leads, and answers the leader's
// questions. It is safe for concurrent use.
type Service struct {
	cfg         Config
	coordinator *Coordinator
}

// NewService returns a Service.
func NewService(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.coordinator = New(leader{cfg.Host, s}, cfg.Suspicion/2)
	return s
}

// PutBack reverses the last blocking pop of the client whose replies go to r, unless another client can have seen it.
// The client must not have received the reply. call inserts the elements, and its first argument is the key.
func (s *Service) PutBack(r command.Reply, db int, call [][]byte) command.Outcome {
	p, ok := s.cfg.Machine.NewPutBack(r, db, call)
	if !ok {
		return command.Refused
	}
	if s.cfg.Host.Leading() {
		return s.run(p)
	}
	to, known := s.cfg.RPC.Leader()
	if !known {
		return command.Refused
	}
	var outcome command.Outcome
	switch err := s.cfg.RPC.CallJSON(context.Background(), to, peerrpc.MethodPutBack, p, &outcome); {
	case err == nil && outcome == command.Applied:
		return command.Applied
	case transport.NeverSent(err), errors.As(err, new(*transport.RemoteError)),
		err == nil && outcome == command.Refused:
		return command.Refused
	}
	return command.Unknown
}

func (s *Service) run(p fsm.PutBack) command.Outcome {
	size := fsm.EntryHeaderBytes + len(fsm.AppendPutBack(nil, 0, nil)) + len(p.Units)
	if !s.cfg.Host.Leading() || size > s.cfg.EntryBytesMax {
		return command.Refused
	}
	return s.coordinator.Run(p)
}

// HandlePopUnseen serves peerrpc.MethodPopUnseen.
func (s *Service) HandlePopUnseen(_ transport.Identity, req []byte) ([]byte, error) {
	var q Question
	if err := json.Unmarshal(req, &q); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.Suspicion)
	defer cancel()
	return json.Marshal(q.Index > s.cfg.Inherited && s.popUnseen(ctx, q))
}

// HandlePutBack validates the units first, because an entry that cannot be applied would stop every node.
func (s *Service) HandlePutBack(_ transport.Identity, req []byte) ([]byte, error) {
	var p fsm.PutBack
	if err := json.Unmarshal(req, &p); err != nil {
		return nil, err
	}
	if _, err := fsm.CountUnits(p.Units); err != nil {
		return nil, err
	}
	return json.Marshal(s.run(p))
}

// popUnseen answers a question once this node has applied the entries that it is about.
func (s *Service) popUnseen(ctx context.Context, q Question) bool {
	return s.cfg.Host.WaitApplied(ctx, max(q.Index, q.After)) == nil &&
		s.cfg.Machine.PopUnseen(q.Key, q.Index, q.After)
}

// leader implements Leader.
type leader struct {
	Host
	s *Service
}

func (l leader) Unseen(ctx context.Context, q Question) bool { return l.s.unseenByAll(ctx, q) }

func (s *Service) unseenByAll(ctx context.Context, q Question) bool {
	if !s.cfg.Host.Leading() || !s.popUnseen(ctx, q) {
		return false
	}
	s.cfg.Host.NotifyCommit()
	servers := s.cfg.Host.Servers()
	answers := make(chan bool, len(servers))
	for _, m := range servers {
		s.cfg.Group.Go(func() { answers <- string(m.ID) == s.cfg.RPC.Self || s.ask(ctx, m, q) })
	}
	for range servers {
		if !<-answers {
			return false
		}
	}
	return true
}

func (s *Service) ask(ctx context.Context, m raft.Server, q Question) (unseen bool) {
	return s.cfg.RPC.CallJSON(ctx, s.cfg.RPC.Target(m), peerrpc.MethodPopUnseen, q, &unseen) == nil && unseen
}
