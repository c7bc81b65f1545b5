// Package feed implements change feeds (docs/adr/0059, docs/FEEDS.md). Everything here is replicated state or a
// function of it, and runs under the machine's lock.
//
// A feed is a definition and a stream. The streams live in a keyspace of their own, where the ordinary executors of the
// stream commands read them, behind the checks of reader.go.
//
// The engine announces each change of a key, and the Set keeps one note for each key of the running unit (notes.go). At
// the end of the unit the notes become records (records.go), which drop the oldest ones to make room (log.go).
//
// Two invariants make a gap impossible to miss. Every record after a feed's horizon is in its stream. And an ID has the
// era in which it was made, which ends whenever the cluster may have lost the end of its log.
package feed
