package errcode

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

// The codes of refusals that Redis sends as a plain ERR.
const (
	AlreadyExists   Code = "already exists" // an index, a series, a filter or a library
	FilterFull      Code = "filter full"
	InvalidIP       Code = "invalid IP" // of a Sentinel that does not resolve names
	LibraryExists   Code = "library exists"
	NoDatabase      Code = "no database"
	NoPasswordSet   Code = "no password set"
	NoSuchSeries    Code = "no such series"
	NoSuchLibrary   Code = "no such library"
	NoSuchKey       Code = "no such key"
	StreamIDTooLow  Code = "stream ID too low"
	Syntax          Code = "syntax"
	UnknownAnything Code = "unknown anything" // a command, a subcommand or an action
	UnknownCommand  Code = "unknown command"
	// LoginRefused also finds the refusal of a source, which the leader of an import quotes.
	LoginRefused Code = "login refused"
)

// The codes of refusals that Redoubt sends as a plain ERR, or that one node quotes from another.
const (
	FeedLimit         Code = "feed limit"
	HoldsData         Code = "holds data"
	ImportLostIndexes Code = "import lost indexes"
	ImportLostBless   Code = "import lost protection"
	ImportLostTimes   Code = "import lost sample times"
	ImportLostWrites  Code = "import lost writes"
	LeadershipLost    Code = "leadership lost"   // The outcome is unknown.
	MemberMayReturn   Code = "member may return" // A node asks for the place of a member that is silent.
	NoLeader          Code = "no leader"
	NotLeader         Code = "not leader" // also during a transfer
	NotRedoubt        Code = "not Redoubt"
	QuotedLoading     Code = "quoted loading"
	RestoreSlotsMoved Code = "restore slots moved"
	RestoreSuperseded Code = "restore superseded"
	UnknownAction     Code = "unknown action"
	VoidTryAgain      Code = "void try again"
)

// phrases recognizes the refusals whose first word does not tell them apart. Released servers send these words, so an
// entry stays even if a later release words its reply differently.
var phrases = map[Code]func(text string) bool{
	AlreadyExists:   contains("already exists"),
	FilterFull:      begins("ERR non scaling filter is full"),
	InvalidIP:       begins("ERR Invalid IP"),
	LibraryExists:   both(begins("ERR Library"), ends("already exists")),
	NoDatabase:      contains("DB index", "SELECT is not allowed"),
	NoPasswordSet:   contains("without any password configured"),
	NoSuchSeries:    contains("does not exist", "WRONGTYPE"),
	NoSuchLibrary:   begins("ERR Library not found"),
	NoSuchKey:       contains("no such key"),
	StreamIDTooLow:  contains("ID specified in XADD is equal or smaller"),
	Syntax:          contains("syntax error"),
	UnknownAnything: begins("ERR unknown "),
	UnknownCommand:  contains("unknown command"),
	LoginRefused:    contains("NOAUTH", "WRONGPASS", "invalid password"),

	FeedLimit:         contains("a feed has up to"),
	HoldsData:         contains("holds data"),
	ImportLostIndexes: contains(psync.LossOfIndexes),
	ImportLostBless:   contains(psync.LossOfProtection),
	ImportLostTimes:   contains(psync.LossOfSampleTimes),
	ImportLostWrites:  contains("ACCEPT-LOSS"),
	LeadershipLost:    contains(command.ErrLeadershipLost.Error()),
	MemberMayReturn:   contains("is a member with other data"),
	NoLeader:          contains(command.ErrLeaderUnknown.Error()),
	NotLeader:         contains(command.ErrNotLeader.Error(), command.ErrTransferInProgress.Error()),
	NotRedoubt:        both(begins("ERR unknown command"), contains("REDOUBT")),
	QuotedLoading:     contains("LOADING "),
	RestoreSlotsMoved: ends(restorerecord.ErrSlotsMoved),
	RestoreSuperseded: ends(restorerecord.ErrSuperseded),
	UnknownAction:     begins("ERR unknown action"),
	VoidTryAgain:      ends(cluster.ErrVoidTryAgain.Error()),
}

func contains(anyOf ...string) func(string) bool {
	return func(text string) bool {
		return slices.ContainsFunc(anyOf, func(phrase string) bool { return strings.Contains(text, phrase) })
	}
}

func begins(phrase string) func(string) bool {
	return func(text string) bool { return strings.HasPrefix(text, phrase) }
}

func ends(phrase string) func(string) bool {
	return func(text string) bool { return strings.HasSuffix(text, phrase) }
}

func both(first, second func(string) bool) func(string) bool {
	return func(text string) bool { return first(text) && second(text) }
}
