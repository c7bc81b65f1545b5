package fsm

import (
	"cmp"
	"math"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// FeedStep is the body of EntryFeeds.
type FeedStep = feed.Step

func (m *machine) feeds() *feed.Set { return feed.Of(&m.core.Data) }

// beginTx returns the Tx for work that no call has asked for.
func (m *machine) beginTx() *engine.Tx {
	m.writeTx.Begin(&m.core, 0)
	m.limitEntry(&m.writeTx)
	return &m.writeTx
}

// serveFeedReaders follows every entry, since most kinds can append records.
func (m *machine) serveFeedReaders() {
	if m.core.Feeds != nil {
		m.serveReadyKeys(m.beginTx())
	}
}

// holdsScans reports whether an import is copying, after which the scans would have to start over.
func (m *machine) holdsScans() bool {
	im := m.cluster.currentImport()
	return im != nil && !im.Synced
}

func (m *machine) applyFeedStep(step FeedStep) error {
	m.feeds().Apply(m.beginTx(), step, m.holdsScans())
	return nil
}

// FeedsDue reports whether an EntryFeeds at time clock, in milliseconds, would continue a scan or drop old records.
func (m *machine) FeedsDue(clock int64) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.feeds().Due(&m.core, max(clock, m.core.Now), m.holdsScans())
}

// FeedStatus describes the change feeds at time clock, in milliseconds.
func (m *machine) FeedStatus(clock int64) []changefeed.Status {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.feeds().Status(max(clock, m.core.Now), m.core.Level, m.permissionsOfExisting)
}

// permissionsOfExisting implements feed.Users.
func (m *machine) permissionsOfExisting(name string) *acl.Permissions {
	if m.users.All.Get(name) == nil {
		return nil
	}
	return m.users.PermissionsOf(name)
}

// recheckFeedReaders follows a change of the users. A blocked XREADGROUP does not know its user, so it has to come
// again.
func (m *machine) recheckFeedReaders() {
	if m.core.Feeds != nil && m.core.Level >= release.LevelFeedAccess {
		m.core.UnblockFeedReaders()
	}
}

// FeedDirectory returns the definitions of the feeds. It takes no lock.
func (m *machine) FeedDirectory() *feed.Directory { return m.usage.feeds.Load() }

// FeedRoom returns how much memory a feed may still set aside without evicting keys. It takes no lock.
func (m *machine) FeedRoom() int64 { return cmp.Or(m.eviction().Limit, math.MaxInt64) - m.Memory() }
