package safeguard

import (
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Loss is something that a command gives up only if a flag allows that. Scripts read no warnings, so without the flag
// the command fails.
type Loss int

// The table lossFlags describes each loss.
const (
	RecentWrites Loss = iota
	FieldTTLs
	StreamState
	Indexes
	SeriesRules
	ShardDifferences
	LivingKeys
	EvictedKeys
	Exactness
	Users
	Settings
	Feeds
	OtherShards
	Gaps
	lossCount
)

var lossFlags = [lossCount]struct{ name, usage string }{
	RecentWrites:     {"lose-recent-writes", "go on although the data may lack acknowledged writes"},
	FieldTTLs:        {"lose-field-ttls", "go on although hash fields lose their TTLs"},
	StreamState:      {"lose-stream-state", "go on although streams lose their state of IDMP, XCFGSET or XNACK"},
	Indexes:          {"lose-indexes", "go on although Redis will lack search indexes, synonyms or dictionaries"},
	SeriesRules:      {"lose-series-rules", "go on although compaction rules of time series end"},
	ShardDifferences: {"lose-shard-differences", "take the first shard's libraries, users and settings where shards differed"},
	LivingKeys:       {"lose-living-keys", "delete chosen keys and fields of the cluster whose old deadlines have passed"},
	EvictedKeys:      {"lose-evicted-keys", "go on although the keys exceed maxmemory, so that some are evicted"},
	Exactness:        {"accept-wrong-data", "go on although the replay differs from a digest of the cluster"},
	Users:            {"without-users", "leave the cluster's users and password, even if anyone can then read the keys"},
	Settings:         {"without-settings", "leave the cluster's settings"},
	Feeds:            {"without-feeds", "create none of the backup's change feeds"},
	OtherShards:      {"without-other-shards", "restore chosen keys from a source that lacks some shards"},
	Gaps:             {"skip-gaps", "succeed although gaps or damage in the archive were not searched"},
}

// Flag returns the name of the flag that accepts the loss.
func (l Loss) Flag() string { return lossFlags[l].name }

// Usage returns the help of that flag.
func (l Loss) Usage() string { return lossFlags[l].usage }

// Refusal returns the error of a command that has not been allowed the loss which text describes.
func (l Loss) Refusal(text string) error { return fmt.Errorf("%s; --%s accepts that", text, l.Flag()) }

// Accepted says which losses the operator has accepted.
type Accepted [lossCount]bool

// Check warns of a loss that is accepted, and refuses any other.
func (a Accepted) Check(ui *terminal.UI, l Loss, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if !a[l] {
		return l.Refusal(text)
	}
	ui.Warnf("%s", text)
	return nil
}
