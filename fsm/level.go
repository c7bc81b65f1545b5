package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Level is the cluster version: the behaviour that all nodes have agreed on. During a rolling upgrade two builds apply
// the same log and must reach the same state. New behaviour therefore starts only when an entry raises the level, which
// the leader proposes once every member supports it (docs/adr/0028).
type Level uint32

// LevelNewest is the highest level that this build supports. Package release has the table of all levels.
const LevelNewest = max(release.Level130, levelNewestCommand)

// ErrLevel means that an entry, snapshot or data directory needs a level that this build does not support.
var ErrLevel = errors.New("the cluster uses features that this build does not support; upgrade this node")

// Check returns ErrLevel if the cluster's level is above the known one.
func (known Level) Check(cluster Level) error {
	if cluster > known {
		return fmt.Errorf("%w (level %d; this build supports %d)", ErrLevel, cluster, known)
	}
	return nil
}

// SetMaxLevel sets the highest level that the machine accepts, so that tests can imitate other builds. The default is
// LevelNewest. It must be called before the first entry is applied.
func (m *machine) SetMaxLevel(l Level) { m.maxLevel = l }

// Level returns the cluster's current level. It takes no lock.
func (m *machine) Level() Level { return Level(m.agreed.level.Load()) }

// RedisVersion returns the version that was chosen for the cluster, as REDIS_VERSION_NUM, or 0. It takes no lock.
func (m *machine) RedisVersion() uint32 { return m.agreed.redisVersion.Load() }

// AppendLevel appends the body of an EntryLevel.
func AppendLevel(dst []byte, l Level) []byte { return binary.LittleEndian.AppendUint32(dst, uint32(l)) }

// applyLevel raises the level. It never lowers it, so a late or repeated entry is harmless.
func (m *machine) applyLevel(body []byte) error {
	if len(body) != 4 && len(body) != 8 {
		return ErrEntryCorrupt
	}
	l := Level(binary.LittleEndian.Uint32(body))
	if err := m.maxLevel.Check(l); err != nil {
		return err
	}
	if len(body) == 8 {
		m.cluster.redisVersion = binary.LittleEndian.Uint32(body[4:])
	}
	m.setLevel(max(m.cluster.Level, l))
	m.upgradeSettings()
	return nil
}

func (m *machine) setLevel(l Level) {
	m.cluster.Level, m.core.Level, m.core.Sizes = l, uint32(l), l.sizeRule()
	m.core.RedisVersion = redisversion.Version(m.cluster.redisVersion)
	m.agreed.redisVersion.Store(m.cluster.redisVersion)
	m.agreed.level.Store(uint32(l))
}

// sizeRule returns the encoding limits that apply at this level.
func (l Level) sizeRule() store.SizeRule {
	if l < release.LevelHashes {
		return store.ByFirstReleaseRules
	}
	return store.ByRedisRules
}
