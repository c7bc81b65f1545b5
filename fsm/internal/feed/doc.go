// Package feed implements change feeds (docs/adr/0059, docs/build/FEEDS.md). A feed is a definition, which says what
// keys it covers, and a stream with a record of every change of those keys. It promises that a reader gets every record
// after its position, or an error.
//
// # From a write to its records
//
// A unit is what the state machine applies as one step that no client sees half done: a command, a transaction, a
// script, a blocked call that is served, an expiry or an eviction. The engine announces each change of a key before it
// makes it, so no command can be forgotten. The Set collects those announcements in one note for each key: whether the
// key existed, how it changes, and which parts (notes.go). At the end of the unit each note becomes at most one record,
// with the net result and the value of that moment (records.go). A script that is rolled back only loses its notes.
// Records are appended in the log entry of their write, so all nodes have the same ones under the same IDs.
//
// Records about keys that have not changed come from a scan, which the leader advances in small entries (scan.go).
// Other records say that all keys were replaced (replace.go), or that slots have moved (shards.go).
//
// # Why a reader cannot miss a record
//
// A position is the ID of the last record that a reader has dealt with. A record can be missed in four ways.
//
// The feed drops its oldest records to stay within MAXBYTES and MAXAGE (log.go). Its horizon is the last ID that it has
// dropped, and every record after the horizon is in the stream. A position before the horizon therefore has a gap.
//
// A recovery may lose the end of the log, with records that a reader has seen. Time does not tell the lost history from
// the one that replaces it. So an ID also names its era, which is a period in which no entry was lost. The feed keeps
// the last surviving ID of each earlier era, and a position beyond that has a gap too.
//
// A position may be from another cluster or from the future (position.go). Each stream has an identity, and each record
// names it and its own predecessor. FEED READ checks the identity itself, and gives each reader a scan of its own
// (read.go).
//
// The reply to XREADGROUP may be lost. An ordered group then gets the same records again (ordered.go).
//
// Slots may move to a shard whose stream lacks the reader's group. That shard inherits it first (inherit.go).
//
// The streams live in a keyspace of their own, where no flush, eviction or move reaches them. The ordinary executors of
// the stream commands read them there, after the checks of reader.go. Readable marks those commands in their tables.
//
// # What a feed may cost others
//
// The work of encoding values is limited for each batch of a client and each log entry (work.go). The memory of groups
// is bounded (pending.go). With ONFULL REFUSE a write is refused before it would cost a group records (refuse.go). A
// reader is shown only what its user could read with commands (access.go).
//
// # Contract
//
// Everything here but deniedReaders is replicated state or a function of it, so a change to any byte of a record, or to
// the reply of a logged command, needs a new level. All functions run under the machine's lock, except those of
// Directory, which is immutable. The package starts no goroutine and reads no clock.
package feed
