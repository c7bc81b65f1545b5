package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// FeedDB is the number of the keyspace that holds the streams of feeds. SELECT cannot reach it. It is stored with the
// blocked calls in snapshots.
const FeedDB = 1 << 14

// Feeds are the change feeds of a state, which package internal/feed implements (docs/adr/0059). Unlike a Journal they
// are replicated. The methods must not retain their arguments.
type Feeds interface {
	// Keyspace returns the keyspace of FeedDB, and Bytes the memory that is set aside for it.
	Keyspace() *store.Keyspace
	Bytes() int64
	// Copy returns a read-only copy. The caller must also increment the generation.
	Copy() Feeds
	// BeginCall precedes every call. It returns false if it has answered the call with an error.
	BeginCall(tx *Tx, c *command.Call, r command.Reply) bool
	// Refusing says if any feed may refuse. If so, UnitRefusal precedes a unit, and returns the error for calls that a
	// feed has no room for, or "". CallRefusal does the same for a further call within the unit.
	Refusing() bool
	UnitRefusal(tx *Tx, calls []command.Call) string
	CallRefusal(tx *Tx, c *command.Call) string
	// Denies reports whether a feed would refuse a read to tx.Caller, which must not be nil.
	Denies(tx *Tx, spec *command.Spec, args [][]byte) bool
	// Changing precedes a change of a key in the selected database.
	Changing(tx *Tx, key string, how Change)
	Patch(tx *Tx, key string) *patch.Patch
	// Flushing announces that a database loses all its keys. refilled is set if it gets others instead.
	Flushing(db int, refilled bool)
	// Rollback forgets the changes since Savepoint.
	Savepoint()
	Rollback()
	// EndUnit appends the records of the changes since its last call.
	EndUnit(tx *Tx)
	// Handover describes the feeds to the target of a move.
	Handover() string
}

// Change says how a key changes.
type Change uint8

// The ways in which a key can change.
const (
	ChangeSet      Change = 1 << iota // it gets another value
	ChangeEdit                        // its value is modified
	ChangeDeadline                    // only its deadline is
	ChangeDelete
	ChangeExpire
)

func (tx *Tx) feedChange(key string, how Change) {
	if feeds := tx.State.Feeds; feeds != nil {
		feeds.Changing(tx, key, how)
	}
}

// Patch returns where the current call reports which parts of a value it modifies, or nil if no feed asks. A call that
// modifies a value without it makes the feeds repeat all of the value.
func (tx *Tx) Patch(key []byte) *patch.Patch {
	if tx.State.Feeds == nil {
		return nil
	}
	return tx.State.Feeds.Patch(tx, store.UnsafeString(key))
}

// AppendRecords gives the feeds a record for each key that has changed. It must follow every unit, before blocked calls
// are served.
func (tx *Tx) AppendRecords() {
	if feeds := tx.State.Feeds; feeds != nil {
		feeds.EndUnit(tx)
	}
}

// FeedRefusal returns the error for a write that the running unit's calls do not name, if a feed has no room for it.
func (tx *Tx) FeedRefusal(c *command.Call) string {
	feeds := tx.State.Feeds
	if feeds == nil || !tx.Write || tx.Imports || !feeds.Refusing() {
		return ""
	}
	return feeds.CallRefusal(tx, c)
}

// UnblockFeedReaders ends the calls that are blocked on feeds as a new term does. Their nodes then propose them again.
func (m *State) UnblockFeedReaders() {
	m.RejectBlocked(func(call *BlockedCall) string {
		if call.DB == FeedDB {
			return errUnblockedByRole
		}
		return ""
	})
}

// FeedBytes returns the memory that is set aside for feeds.
func (d *Data) FeedBytes() int64 {
	if d.Feeds == nil {
		return 0
	}
	return d.Feeds.Bytes()
}

func (d *Data) keyspace(db int) *store.Keyspace {
	if db == FeedDB {
		return d.Feeds.Keyspace()
	}
	return d.DBs[db]
}

// InFeeds runs a stream command on the streams of feeds. Those are no keys, so replicas, moves and the subscribers of
// keyspace events are not told.
func (tx *Tx) InFeeds(run func()) {
	defer tx.SelectDB(tx.DB)
	tx.SelectDB(FeedDB)
	if tx.Write {
		s := tx.State
		listen, journals, wanted := s.Propagation.Listen, s.Journals, s.Events.Wanted
		s.Propagation.Listen, s.Journals, s.Events.Wanted = nil, nil, 0
		defer func() { s.Propagation.Listen, s.Journals, s.Events.Wanted = listen, journals, wanted }()
	}
	run()
}

// SignalFeed tells blocked calls and client tracking that the stream of a feed has changed.
func (tx *Tx) SignalFeed(stream string) {
	db := tx.DB
	tx.DB = FeedDB
	tx.signalModifiedKeyBy(nil, stream)
	tx.DB = db
}
