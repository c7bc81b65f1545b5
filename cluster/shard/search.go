package shard

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/allshards"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
)

// searchTimeout bounds one shard's part of a search, with its wait for an index.
const searchTimeout = time.Minute

// SearchShards runs a search on all shards. It returns shares that have each slot exactly once, or an error reply.
func (m *Manager) SearchShards(ctx context.Context, args [][]byte) (shares []command.SearchShare, refusal string) {
	return allshards.Search(ctx, leaders{m}, args)
}

// ChangeIndexes proposes a change of a search index or a feed on all shards. It returns an error reply, or "".
func (m *Manager) ChangeIndexes(ctx context.Context, db int, args [][]byte) (refusal string) {
	return m.indexes.Submit(ctx, allshards.Call{DB: db, Args: args})
}

// ChangeDictionary is ChangeIndexes for a command that replies with a number of words.
func (m *Manager) ChangeDictionary(ctx context.Context, db int, args [][]byte) (count int64, refusal string) {
	return m.indexes.SubmitAndCount(ctx, allshards.Call{DB: db, Args: args})
}

// leaders implements allshards.Searchers and allshards.Shards.
type leaders struct{ *Manager }

func (l leaders) Search(ctx context.Context, shard string, q allshards.Query) (a allshards.Answer, err error) {
	err = l.ask(ctx, shardRequest{shard, methodSearch, q, &a})
	return a, err
}

func (l leaders) Notify(ctx context.Context, shard string, n allshards.Notice) {
	_ = l.ask(ctx, shardRequest{shard, methodNotice, n, nil}) // The search ends anyway, at searchTimeout.
}

func (l leaders) Incoming() *allshards.Room { return &l.incoming }

func (l leaders) Order(ctx context.Context, shard string, c allshards.Call) (a allshards.Answer, err error) {
	err = l.ask(ctx, shardRequest{shard, methodOrder, c, &a})
	return a, err
}

func (l leaders) Change(ctx context.Context, shard string, c allshards.Call) (a allshards.Answer, err error) {
	err = l.ask(ctx, shardRequest{shard, methodIndexes, c, &a})
	return a, err
}

func (l leaders) Catalog(ctx context.Context, shard string) (c allshards.Catalog, err error) {
	err = l.ask(ctx, shardRequest{shard, methodCatalog, nil, &c})
	return c, err
}

func (l leaders) Apply(db int, calls ...[][]byte) (refusal string, err error) {
	reply, err := l.propose(db, calls...)
	return reply.text, err
}

// changeReply keeps the last error and the last number of a reply.
type changeReply struct {
	errorReply
	count int64
	at    callnotes.Position
}

func (r *changeReply) Int(n int64) { r.count = n }

func (l leaders) propose(db int, calls ...[][]byte) (changeReply, error) {
	txn := make([]command.Call, len(calls))
	for i, logged := range calls {
		if _, args, _ := acl.CutUser(logged); db < 0 || !l.isDefinition(args) {
			return changeReply{}, errInvalidChange
		}
		txn[i] = command.Call{DB: db, Args: logged}
	}
	reply := &changeReply{errorReply: errorReply{Reply: command.Discard}}
	p := command.NewProposal(reply)
	if len(calls) == 1 {
		p.AddCall(db, calls[0])
	} else {
		p.AddTxn(nil, txn)
	}
	l.node.Propose(p)
	<-p.Done
	if p.Outcome != command.Applied {
		return changeReply{}, transient{p.Err}
	}
	reply.at = callnotes.Position{Index: p.Index, Unit: p.UnitsBefore + 1}
	return *reply, nil
}

var errInvalidChange = errors.New("the change is not valid in this cluster")

func (m *Manager) isDefinition(args [][]byte) bool {
	if len(args) < 2 || !fsm.Importable(args, m.machine.Level()) {
		return false
	}
	name := strings.ToLower(string(args[0]))
	return strings.HasPrefix(name, "ft.") || name == "feed" && len(args) > 2
}

// feedsFit reports whether this shard has room for what some calls would set aside for feeds.
func (m *Manager) feedsFit(calls ...[][]byte) bool {
	var growth int64
	for _, args := range calls {
		growth += m.machine.FeedDirectory().Growth(args)
	}
	return growth == 0 || growth <= m.machine.FeedRoom()
}

func (m *Manager) handleSearch(ctx context.Context, r request[allshards.Query]) (a allshards.Answer, err error) {
	if m.cfg.Search == nil || len(r.Body.Args) == 0 && r.Body.PieceAt == nil {
		return a, errors.New("this node does not search")
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	if a, err = m.searches.Run(ctx, r.Body, m.cfg.Search); err != nil {
		return allshards.Answer{}, transient{err}
	}
	return a, nil
}

// largeSharesMax is the memory for the shares that exceed a frame, in each direction. The largest belong to cursors.
func (m *Manager) largeSharesMax() int64 { return m.machine.IndexStats(0).CursorBytesMax }

func (m *Manager) handleNotice(_ context.Context, r request[allshards.Notice]) (none struct{}, _ error) {
	m.searches.Notice(r.Body)
	return none, nil
}

func (m *Manager) handleCatalog(context.Context, request[struct{}]) (allshards.Catalog, error) {
	return allshards.NewCatalog(append(m.machine.IndexCommands(), m.machine.FeedDirectory().Commands()...)), nil
}

func (m *Manager) handleOrder(ctx context.Context, r request[allshards.Call]) (allshards.Answer, error) {
	if _, args, _ := acl.CutUser(r.Body.Args); !m.isDefinition(args) {
		return allshards.Answer{}, errInvalidChange
	}
	return m.indexes.Order(ctx, r.Body), nil
}

func (m *Manager) handleIndexes(ctx context.Context, r request[allshards.Call]) (a allshards.Answer, err error) {
	c := r.Body
	_, args, _ := acl.CutUser(c.Args)
	switch {
	case len(c.Args) == 0:
		a.Refusal = []byte(m.machine.CheckIndexChange(c.Check))
		if !m.feedsFit(c.Check) {
			a.Refusal = []byte(command.ErrOOM)
		}
		a.Vocabulary = true
	case !m.isDefinition(args):
		return a, errInvalidChange
	case c.Follow != "":
		a, err = m.indexes.Follow(ctx, c)
	default:
		var reply changeReply
		reply, err = leaders{m}.propose(c.DB, c.Args)
		a.Refusal, a.Count = []byte(reply.text), reply.count
		a.Position = reply.at
		a.Differs = reply.text == command.ErrIndexExists && !m.machine.HasIndex(args[1:])
	}
	if s := m.machine.Slots(); s != nil {
		for shard, peer := range s.Peers {
			if !peer.Removed {
				a.Peers = append(a.Peers, shard)
			}
		}
	}
	return a, err
}

// errorReply keeps only the text of an error.
type errorReply struct {
	command.Reply
	text string
}

func (r *errorReply) Error(text string) { r.text = text }
