// Package levels decides when the leader may raise the cluster's level, and which builds may join at the present one
// (docs/adr/0028). No entry is logged that a member could not apply. A Gate is safe for concurrent use.
package levels

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
)

// Host is the node that leads.
type Host interface {
	// Term returns the period in which the node serves as the leader.
	Term() api.Term
	// Servers returns Raft's latest configuration.
	Servers() []raft.Server
	// Append logs an entry and waits until it is applied. Its error is one for api.OutcomeOf.
	Append(kind fsm.EntryKind, body []byte) error
}

// Config configures a Gate. All fields are required.
type Config struct {
	Host      Host
	Machine   *fsm.Machine
	Log       *slog.Logger
	Self      string    // the node's ID
	Supported fsm.Level // the highest level that its build supports
	// AutoFinalize reports whether the level may rise, which rules out a rollback.
	AutoFinalize func() bool
	// RedisVersion returns the setting redis-version.
	RedisVersion func() string
}

// Gate guards a cluster's level.
type Gate struct {
	cfg Config
	// shardingTerm is the term in which an entry that makes the cluster a shard may still be on its way.
	shardingTerm atomic.Pointer[api.Term]
}

// New returns a Gate.
func New(cfg Config) *Gate { return &Gate{cfg: cfg} }

// Raise raises the cluster's level to the highest one that all members support. A member that is down counts with
// its last reported level. It also logs the Redis version if this node asks for another.
func (g *Gate) Raise(servers []raft.Server) error {
	least := g.cfg.Supported
	for _, s := range servers {
		m, known := g.cfg.Machine.Member(string(s.ID))
		if !known {
			return nil
		}
		least = min(least, m.Level)
	}
	if least = least.Unsharded(); least <= g.cfg.Machine.Level() || !g.cfg.AutoFinalize() {
		return g.syncRedisVersion()
	}
	if err := g.appendLevel(least, g.RedisVersionAt(least)); err != nil {
		return err
	}
	g.cfg.Log.Info("all nodes are upgraded; raised the cluster level", "level", least)
	return nil
}

// RedisVersionAt returns the choice that this node would log at a level, in the form of fsm.Machine.RedisVersion.
func (g *Gate) RedisVersionAt(l fsm.Level) uint32 {
	if l < fsm.LevelRedis8 {
		return 0
	}
	return uint32(redisversion.Choose(g.cfg.RedisVersion(), redisversion.Version(g.cfg.Machine.RedisVersion())))
}

func (g *Gate) syncRedisVersion() error {
	level := g.cfg.Machine.Level()
	chosen := g.RedisVersionAt(level)
	if chosen == g.cfg.Machine.RedisVersion() {
		return nil
	}
	if err := g.appendLevel(level, chosen); err != nil {
		return err
	}
	g.cfg.Log.Info("the cluster reports another Redis version", "version", redisversion.Version(chosen).At(uint32(level)))
	return nil
}

// appendLevel logs the level and the version in one entry, so that no client sees the default in between.
func (g *Gate) appendLevel(l fsm.Level, redisVersion uint32) error {
	body := fsm.AppendLevel(nil, l)
	if l >= fsm.LevelRedis8 {
		body = binary.LittleEndian.AppendUint32(body, redisVersion)
	}
	return g.cfg.Host.Append(fsm.EntryLevel, body)
}

// CheckMember refuses a node whose build is too old to apply the cluster's log.
func (g *Gate) CheckMember(m fsm.Member) error {
	at := g.cfg.Machine.Level()
	if t := g.shardingTerm.Load(); t != nil && t.Serving() && *t == g.cfg.Host.Term() {
		at = max(at, fsm.LevelShards)
	}
	if m.Level < at {
		return fmt.Errorf("%w: node %s runs a build (%s) of level %d, "+
			"but the cluster requires level %d: upgrade the node", api.ErrRefusedOp, m.ID, m.Version, m.Level, at)
	}
	return nil
}

// BecomeShard logs the first step of the slot protocol, which raises the level. The caller must hold the membership
// lock, so that no older build can join between the check and the entry.
func (g *Gate) BecomeShard(body []byte) error {
	if err := g.checkMemberLevels(); err != nil {
		return err
	}
	term := g.cfg.Host.Term()
	g.shardingTerm.Store(&term)
	_, err := api.OutcomeOf(g.cfg.Host.Append(fsm.EntrySlots, body))
	if err == nil {
		g.shardingTerm.Store(nil)
	}
	return err
}

// ErrStillJoining means that a member's version is not known yet.
var ErrStillJoining = errors.New("has not finished joining")

// CheckShards returns the reason why this cluster's level cannot rise to that of shards.
func (g *Gate) CheckShards() error {
	if g.cfg.Machine.Level() >= fsm.LevelShards {
		return nil
	}
	if !g.cfg.AutoFinalize() {
		return errors.New("auto-finalize-upgrade is off, and shards would rule out a rollback; turn it on first")
	}
	return g.checkMemberLevels()
}

func (g *Gate) checkMemberLevels() error {
	for _, s := range g.cfg.Host.Servers() {
		m, recorded := g.cfg.Machine.Member(string(s.ID))
		if string(s.ID) == g.cfg.Self {
			m.Level, recorded = g.cfg.Supported, true
		}
		switch {
		case !recorded:
			return fmt.Errorf("node %s %w", s.ID, ErrStillJoining)
		case m.Level < fsm.LevelShards:
			return fmt.Errorf("node %s runs a version without shards; upgrade all nodes first", s.ID)
		}
	}
	return nil
}
