package shard

import (
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/allshards"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/transport"
)

// invitation asks a cluster to become a shard beside the sender's. Without a Report, it only asks whether it could.
type invitation struct {
	From      string             `json:"from"`
	Databases int                `json:"databases"`
	Report    *slots.Report      `json:"report,omitempty"`
	Pages     []*slots.ShardInfo `json:"pages,omitempty"`
	// Feeds are those that the new shard will adopt.
	Feeds allshards.Catalog `json:"feeds,omitempty"`
}

func (m *Manager) newInvitation() invitation {
	feeds := allshards.NewCatalog(m.machine.FeedDirectory().Commands())
	return invitation{From: m.node.ShardID(), Databases: m.machine.Databases(), Feeds: feeds}
}

// checkAdd returns the id that the cluster of the node at addr would have as a shard, or the reason why it cannot
// become one. It changes nothing.
func (m *Manager) checkAdd(ctx context.Context, addr string) (shard string, err error) {
	if err := m.checkShardable(); err != nil {
		return "", err
	}
	if shard, err = m.invite(ctx, "", addr, m.newInvitation()); err != nil {
		return "", err
	}
	if s := m.dir.last(); s != nil {
		switch p, known := s.Peers[shard]; {
		case p.Removed:
			return "", errWasRemoved
		case known:
			return shard, nil
		case len(s.Peers)+1 >= slots.ShardsMax:
			return "", fmt.Errorf("a cluster can have at most %d shards, removed ones included", slots.ShardsMax)
		}
	}
	return shard, m.checkReach(ctx, shard, addr)
}

// add makes the cluster of the node at addr a shard. Applications notice that at once, so both sides are checked first.
// For a shard that has joined already, it only makes the two exchange their addresses.
func (m *Manager) add(ctx context.Context, addr string) error {
	shard, err := m.checkAdd(ctx, addr)
	if err != nil {
		return err
	}
	m.adding.Add(1)
	defer func() {
		m.adding.Add(-1)
		m.undoFailedAdd()
	}()
	if err := m.apply(slots.Step{Op: slots.OpFound, Tentative: true}); err != nil {
		return err
	}
	ours := m.exchangeMessage(shard)
	if ours.Error != "" {
		return transient{errAwaitsFarSite}
	}
	if ours.Info == nil {
		return transient{errNoLeader}
	}
	in := m.newInvitation()
	in.Report = ours.Report
	in.Pages, _ = m.dir.infosAfter(nil)
	if _, err := m.invite(ctx, shard, addr, in); err != nil {
		return err
	}
	_, err = m.exchange(ctx, shard)
	return err
}

// undoFailedAdd makes the cluster a plain one again if its first addition has ended without another shard. The leader
// also calls it regularly, for an addition that its predecessor has begun.
func (m *Manager) undoFailedAdd() {
	if s := m.machine.Slots(); s == nil || !s.Tentative || m.adding.Load() > 0 {
		return
	}
	if m.apply(slots.Step{Op: slots.OpUnshard, Tentative: true}) == nil && m.machine.Slots() == nil {
		m.log.Warn("the addition of a shard has failed, so this is a cluster without shards again")
	}
}

// invite returns the id of the invited shard.
func (m *Manager) invite(ctx context.Context, shard, addr string, in invitation) (id string, err error) {
	err = m.askAmong(ctx, shardRequest{shard, methodJoin, in, &id}, transport.Target{Addr: addr, Shard: true})
	if err == nil {
		return id, nil
	}
	if errors.Is(err, transport.ErrOlder) || errors.Is(err, transport.ErrAuth) || errors.Is(err, transport.ErrProtocol) {
		err = errors.New(err.Error()) // Only the operator can fix these.
	}
	return "", fmt.Errorf("the cluster at %s cannot become a shard: %w", addr, err)
}

func (m *Manager) handleJoin(ctx context.Context, req request[invitation]) (string, error) {
	in, self := &req.Body, m.node.ShardID()
	if err := m.checkInvitation(in); err != nil || in.Report == nil {
		return self, err
	}
	if err := m.apply(slots.Step{Op: slots.OpJoin, Report: in.Report}); err != nil {
		return "", err
	}
	m.dir.learn(req.Cluster, in.Pages...)
	if _, err := m.exchange(ctx, in.Report.Shard); err != nil {
		return "", err
	}
	// Wait until the other shards know this one. A shard that is down delays only the first import.
	m.await(ctx, catchUpTimeout, func() bool { return m.machine.Slots().Joined })
	// The inviter's log has this shard now, so every later change of a search index or a feed comes here too.
	if err := m.adoptIfEmpty(ctx, in.Report.Shard); err != nil {
		return "", err
	}
	return self, nil
}

// adoptIfEmpty gives an added shard that has no slots the search indexes and feeds of the cluster. It may be repeated.
func (m *Manager) adoptIfEmpty(ctx context.Context, from string) error {
	if s := m.machine.Slots(); s == nil || !s.Owned.Empty() || s.Shard == s.Cluster {
		return nil
	}
	if err := m.indexes.Adopt(ctx, from); err != nil {
		return transient{fmt.Errorf("copy the search indexes and feeds: %w", err)}
	}
	return nil
}

func (m *Manager) checkInvitation(in *invitation) error {
	if in.From == m.node.ShardID() {
		return errors.New("it is the very cluster that was asked; a new shard starts as a cluster of its own")
	}
	if err := m.checkShardable(); err != nil || m.machine.Slots() != nil {
		return err
	}
	if own := m.machine.Databases(); own != in.Databases {
		return fmt.Errorf("it has %d databases and needs %d", own, in.Databases)
	}
	if len(m.machine.Keyspaces()) > 0 {
		return errors.New("it has keys, and a new shard must be empty")
	}
	switch {
	case m.machine.FeedDirectory() != nil: // Consumers would take its records for those of the cluster.
		return errors.New("it has change feeds, and a new shard must be empty")
	case !m.feedsFit(in.Feeds...):
		return errors.New("its maxmemory has no room for the cluster's change feeds")
	}
	return nil
}

var errWasRemoved = fmt.Errorf("%w; start its nodes with empty data directories to use them again", slots.ErrRemoved)

// checkShardable returns the reason why this cluster can neither invite nor join.
func (m *Manager) checkShardable() error {
	if s := m.machine.Slots(); s != nil {
		if s.Removed {
			return errWasRemoved
		}
		return nil
	}
	if restoring, _ := m.machine.Restoring(); restoring != nil || m.machine.Import() != nil {
		return errors.New("an import or a restore is running; finish it first")
	}
	return nil
}
