// Package levels decides when the leader may raise the cluster's level, and which builds may join at the present one
// (docs/adr/0028). No member gets an entry that it could not apply. A Gate is safe for concurrent use.
package levels

import (
	"encoding/binary"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
)

// Host is the node that leads.
type Host interface {
	// Append logs an entry and waits until it is applied. Its error is one for api.OutcomeOf.
	Append(kind fsm.EntryKind, body []byte) error
}

// Config configures a Gate. All fields are required.
type Config struct {
	Host      Host
	Machine   *fsm.Machine
	Log       *slog.Logger
	Supported fsm.Level // the highest level that its build supports
	Min       fsm.Level // the lowest level at which it serves
	// AutoFinalize reports whether the level may rise, which rules out a rollback.
	AutoFinalize func() bool
	// RedisVersion returns the setting redis-version.
	RedisVersion func() string
}

// Gate guards a cluster's level.
type Gate struct{ cfg Config }

// New returns a Gate.
func New(cfg Config) *Gate { return &Gate{cfg: cfg} }

// RaiseToMin brings the log of an old release up to Config.Min. A new leader must call it before it serves.
//
// Neither the members' records nor AutoFinalize are asked. For example, three nodes of 1.1.0 are stopped, and two of
// them start with this build. All three records still name level 17, but the two could serve nobody at that level. The
// third node cannot get the entry until it is upgraded, because the transport refuses older builds.
func (g *Gate) RaiseToMin() error {
	from := g.cfg.Machine.Level()
	if from >= g.cfg.Min {
		return nil
	}
	if err := g.appendLevel(g.cfg.Min, g.RedisVersion()); err != nil {
		return err
	}
	g.cfg.Log.Info("raised the cluster level to the lowest at which this release serves", "from", from, "level", g.cfg.Min)
	return nil
}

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
	if least <= g.cfg.Machine.Level() || !g.cfg.AutoFinalize() {
		return g.syncRedisVersion()
	}
	if err := g.appendLevel(least, g.RedisVersion()); err != nil {
		return err
	}
	g.cfg.Log.Info("all nodes are upgraded; raised the cluster level", "level", least)
	return nil
}

// RedisVersion returns the choice that this node would log, in the form of fsm.Machine.RedisVersion.
func (g *Gate) RedisVersion() uint32 {
	return uint32(redisversion.Choose(g.cfg.RedisVersion(), redisversion.Version(g.cfg.Machine.RedisVersion())))
}

func (g *Gate) syncRedisVersion() error {
	level := g.cfg.Machine.Level()
	chosen := g.RedisVersion()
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
	return g.cfg.Host.Append(fsm.EntryLevel, binary.LittleEndian.AppendUint32(fsm.AppendLevel(nil, l), redisVersion))
}

// CheckMember refuses a node whose build is too old to apply the cluster's log.
func (g *Gate) CheckMember(m fsm.Member) error {
	at := g.cfg.Machine.Level()
	if m.Level < at {
		return fmt.Errorf("%w: node %s runs a build (%s) of level %d, "+
			"but the cluster requires level %d: upgrade the node", api.ErrRefusedOp, m.ID, m.Version, m.Level, at)
	}
	return nil
}
