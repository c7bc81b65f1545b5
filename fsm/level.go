package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Level is the cluster version: the behaviour that all nodes have agreed on. During a rolling upgrade two builds apply
// the same log and must reach the same state. New behaviour therefore starts only when an entry raises the level, which
// the leader proposes once every member supports it (docs/adr/0028).
type Level uint32

// A number never changes its meaning. These are the levels that other packages or programs ask for by name. From level
// 13 on, each release has one level, which internal/base/release names, and a feature declares its constant beside its
// own code. The levels of commands are in command_levels.go.
const (
	// LevelFirst is release 0.1.0. Level 0 behaves the same.
	LevelFirst Level = 1
	// LevelHashes raises the listpack limit of hashes from 128 fields to Redis 7.0's 512.
	LevelHashes Level = 2
	// LevelScriptRollback rolls back the writes of a script that hits a limit, and allows more steps to a script that
	// has written.
	LevelScriptRollback Level = engine.LevelScriptRollback
	// LevelImports names the command and key in an import's first failure, clears failures at a full resynchronization,
	// and lets an import switch its source.
	LevelImports Level = 4
	// LevelSkips lets an import skip values of unsupported types.
	LevelSkips Level = 5
	// LevelCommands has the commands and options of Redis 7.4 to 8.10 and of Valkey 9 that release 0.1.0 lacks.
	LevelCommands Level = engine.LevelCommands
	// LevelShards has slot ownership and migrations. A cluster without other shards skips it.
	LevelShards Level = 7
	// LevelCompat corrects replies and effects of the commands newer than Redis 7.0 to those of Redis 8.8.
	LevelCompat Level = engine.LevelCompat
	// LevelGuards keeps one entry from taking all nodes down, and later writes from undoing acknowledged ones.
	LevelGuards Level = engine.LevelGuards
	// LevelZones has the zones of members.
	LevelZones Level = 10
	// LevelArchive is another name of LevelZones. The archive itself needs no level.
	LevelArchive = LevelZones
	// LevelDocuments has JSON, search and Bloom filters, and the same math in scripts on every processor.
	LevelDocuments Level = engine.LevelDocuments
	// LevelServerIDs lets Raft know each new member by its data directory instead of by its name alone.
	LevelServerIDs Level = 12
	// LevelSearchFeatures has indexes in other languages than English, synonyms, dictionaries and suggestions.
	LevelSearchFeatures Level = engine.LevelSearchFeatures
	// LevelSearchFilters lets FT.DROPINDEX DD read an index's FILTER and paths as Redis 8 does.
	LevelSearchFilters Level = engine.LevelSearchFilters
	// LevelMemory bounds commands by the memory of the members' machines, counts search indexes in the budget, and has
	// the estimates that were corrected by measurement.
	LevelMemory Level = engine.LevelMemory
	// LevelArchiveSettings has each member's archive settings in its record, so that a leader can honour the safest.
	LevelArchiveSettings Level = 12
	// LevelRedis8 reports Redis 8.4 or a chosen version, behaves as that release does, and has ACLs by database.
	LevelRedis8 Level = engine.LevelRedis8
	// LevelSketches has cuckoo filters, count-min sketches, top-k and t-digest, with their ACL categories.
	LevelSketches Level = engine.LevelSketches
	// LevelFeeds has change feeds.
	LevelFeeds Level = engine.LevelFeeds
	// LevelNewerPayloads lets RESTORE and FUNCTION RESTORE read the payloads of Redis 8.8 and Valkey 9.1.
	LevelNewerPayloads Level = engine.LevelNewerPayloads
	// LevelKeyLocking lets scripts and functions declare the flag allow-key-locking.
	LevelKeyLocking Level = engine.LevelKeyLocking
	// LevelMail numbers the messages between shards.
	LevelMail Level = engine.LevelMail
	// LevelFeedPositions gives feeds an identity and ordered groups, and their records the ID of their predecessor.
	LevelFeedPositions Level = feed.LevelPositions
	// levelLostSlots keeps the notice that the keys of some slots were lost through a recovery.
	levelLostSlots Level = release.Level050

	// LevelNewest is the highest level that this build supports.
	LevelNewest = max(release.Level120, levelNewestCommand)
)

// Unsharded returns the level at which a cluster without other shards runs if its nodes support l.
func (l Level) Unsharded() Level {
	if l == LevelShards {
		return LevelCommands
	}
	return l
}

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
	if l < LevelHashes {
		return store.ByFirstReleaseRules
	}
	return store.ByRedisRules
}
