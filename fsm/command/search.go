package command

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// SearchModule is the Spec.Module of the commands of search.
const SearchModule = "search"

// Errors of the commands that change indexes. Clients match their texts.
const (
	ErrIndexExists  = "Index already exists"
	ErrUnknownIndex = "Unknown index name"
	ErrAliasExists  = "Alias already exists"
	ErrUnknownAlias = "Alias does not exist"
)

// IndexChangeIsDone reports whether an error is what a command that changes an index gets when it is repeated.
func IndexChangeIsDone(name []byte, errText string) bool {
	for _, change := range [...]struct{ verb, text string }{
		{"create", ErrIndexExists}, {"alter", "Duplicate field in schema"}, {"dropindex", ErrUnknownIndex},
		{"aliasadd", ErrAliasExists}, {"aliasdel", ErrUnknownAlias},
	} {
		if strings.Contains(unicode15.ToLower(string(name)), change.verb) {
			return strings.HasPrefix(errText, change.text)
		}
	}
	return false
}

// CountsWords reports whether a command that changes all shards replies with a number of words, instead of OK.
func CountsWords(name []byte) bool { return IsWord(name, "ft.dictadd") || IsWord(name, "ft.dictdel") }

// SearchReads controls the searches within a read (docs/adr/0053).
type SearchReads struct {
	// Patient abandons the read if an index is still being built or has documents in its queue. Building then says
	// so, and Behind is set too in the second case. Otherwise the search gets a LOADING error.
	Patient, Building, Behind bool
	// Alone is set if the read is one search and nothing else. It may then be answered from any state since its first
	// attempt, which the machine notes in Since. The caller clears that before a new read.
	Alone bool
	Since *SearchStart
	// Watch, if not nil, is called when a search turns out to be long, with its TIMEOUT or 0. The search polls stopped
	// from then on. Neither may block or call the machine.
	Watch func(timeoutMillis int) (stopped func() bool)
	// TimeoutMillis is set by the machine to the TIMEOUT of the search that is running or has abandoned the read, so
	// that the caller can end its waits in time. It then sets ExpiredMillis, and searches with no more time fail.
	TimeoutMillis, ExpiredMillis int
	// Stopwatch, if not nil, is called by a search whose reply says how long it has taken, with its waits.
	Stopwatch func() (elapsedMillis func() float64)
	// MayRead, if not nil, reports whether the client may read all keys with a prefix. It stands for the permissions
	// of a user of another shard.
	MayRead func(prefix string) bool
	// Share, if not nil, receives this shard's part of a command that has Spec.AllShards. The reply is then just OK.
	Share *SearchShare
	// Format is the newest that the node which asks for the Share can read.
	Format int
	// Lacking is set if the read is abandoned because the Shares lack the contents of some rows. The caller then clears
	// it, and gets new shares with the Wanted that the machine has left here. That is nil at first.
	Lacking bool
	Wanted  []byte
	// Shares, if not nil, are the parts of all shards, from which the reply is made.
	Shares []SearchShare
	// Undo belongs to the machine. It takes back what an abandoned read has done to cursors.
	Undo []func()
}

// SearchStart is the applied index and the time, in Unix milliseconds, at which a search first had to wait.
type SearchStart struct {
	Applied uint64
	Time    int64
}

// SearchShare is one shard's part of the reply to a search. Shards exchange it as JSON.
type SearchShare struct {
	Data []byte `json:"data"`
	// Slots are those that the shard owned when it searched. The keys of exactly these have been considered.
	Slots slots.Set `json:"slots"`
	// TimeoutMillis is the TIMEOUT of the search. Definition is a digest of the index's definition, or 0 if the
	// shard runs a build that sends none.
	TimeoutMillis int    `json:"timeout_ms,omitempty"`
	Definition    uint64 `json:"definition,omitempty"`
	// Format must be the same in all shares of a reply.
	Format int `json:"format,omitempty"`
}

// SearchFormatPaged is the format of shares that order equal hits by key, may leave out the contents of rows, and may
// exceed SearchShareBytesMax. Format 0, which release 0.3.0 speaks, does none of these.
const SearchFormatPaged = 1

// SearchShareBytesMax is how much of SearchShare.Data fits into a frame between shards.
const SearchShareBytesMax = 24 << 20

// IndexStats describes the search indexes of a node.
type IndexStats struct {
	// Building counts the indexes that are not complete yet, and Refused those that the node has given up.
	Indexes, Building, Refused int64
	Docs, Failures, Bytes      int64
	Cursors, CursorBytes       int64
	// CursorBytesMax is the limit of CursorBytes.
	CursorBytesMax int64
	// Unlinked counts the documents whose vectors wait for a graph, and are compared one by one meanwhile.
	Unlinked int64
}
