package engine

import (
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// The levels of package fsm that commands and scripts look at. Their packages cannot import fsm.
const (
	LevelScriptRollback = 3
	LevelCommands       = 6
	LevelCompat         = 8
	LevelGuards         = 9
	LevelDocuments      = 11
	LevelMemory         = 12
	LevelSketches       = 12
	LevelRedis8         = redisversion.Level
	LevelSearchFeatures = 12
	LevelSearchFilters  = 12
	LevelNewerPayloads  = release.Level050
	LevelMail           = release.Level050
	LevelKeyLocking     = release.Level050
	LevelFeeds          = changefeed.Level
	LevelEvenDraws      = release.Level120
)

// HasLevel reports whether the cluster has reached a level. Until it has, a new option of an old command must fail
// with the very error that older builds give, because a script can store that text.
func (tx *Tx) HasLevel(level uint32) bool { return tx.State.Level >= level }
