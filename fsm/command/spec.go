// Package command defines the types that the state machine, the Raft node and the RESP server share: commands (Spec,
// Table), requests (Call, Proposal), replies (Reply) and Redis's error texts. It imports none of the three, starts no
// goroutine and reads no clock. A filled Table is safe for concurrent use; a Proposal or Reply has one owner at a time.
package command

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

// Flags are Redis 7.0's command flags, as COMMAND INFO prints them.
type Flags uint32

// The flags in the order in which COMMAND INFO lists them.
const (
	Write Flags = 1 << iota
	ReadOnly
	DenyOOM
	Module
	Admin
	PubSub
	NoScript
	Blocking
	Loading
	Stale
	SkipMonitor
	SkipSlowlog
	Asking
	Fast
	NoAuth
	MayReplicate
	NoMandatoryKeys
	NoAsyncLoading
	NoMulti
	MovableKeys
	AllowBusy
)

// flagNames has "" for a flag that COMMAND INFO of Redis 7.0 does not print.
var flagNames = []string{
	"write", "readonly", "denyoom", "module", "admin", "pubsub", "noscript", "blocking", "loading", "stale",
	"skip_monitor", "skip_slowlog", "asking", "fast", "no_auth", "", "no_mandatory_keys",
	"no_async_loading", "no_multi", "movablekeys", "allow_busy",
}

// Names lists the flags by their Redis names, as COMMAND INFO does: without MayReplicate.
func (f Flags) Names() []string { return bitNames(uint64(f), flagNames) }

func bitNames(bits uint64, names []string) []string {
	var out []string
	for i, n := range names {
		if bits&(1<<i) != 0 && n != "" {
			out = append(out, n)
		}
	}
	return out
}

// KeyFlags say what a command does with the keys of one KeySpec (Redis 7.0 key specifications).
type KeyFlags uint32

// The key flags in the order in which COMMAND INFO lists them.
const (
	RO KeyFlags = 1 << iota // reads the value
	RW                      // reads and writes
	OW                      // overwrites
	RM                      // removes
	Access
	Update
	Insert
	Delete
	NotKey
	Incomplete
	VariableFlags
)

var keyFlagNames = []string{
	"RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key", "incomplete", "variable_flags",
}

// Names lists the key flags by their Redis names.
func (f KeyFlags) Names() []string { return bitNames(uint64(f), keyFlagNames) }

// KeySpec locates keys in a command's arguments, like a key specification of Redis 7.0.
//
// The search begins at argument Index, or after Keyword, which is looked for from StartFrom on (backwards from the end
// if negative). From there every Step-th argument up to Last is a key. Last is relative to the first key, or to the end
// if negative, and a Limit of n uses only 1/n of the remaining arguments. If KeyNum is set, the number of keys is read
// at KeyNumIndex and the keys start at FirstKey, both relative to where the search began.
type KeySpec struct {
	Flags     KeyFlags
	Index     int
	Keyword   string
	StartFrom int

	Last, Step, Limit int

	KeyNum                bool
	KeyNumIndex, FirstKey int
}

// Spec describes one command. The arity check, routing, COMMAND, ACL categories and the reference page are all derived
// from it.
type Spec struct {
	// Syntax is the name followed by the arguments, such as "hget key field". Package syntax explains the notation.
	Syntax string
	// Name is in lower case; a subcommand's is "container|sub". Table.Add takes it from Syntax.
	Name string
	// Arity includes the command name. A negative value is a minimum.
	Arity int
	Flags Flags
	Keys  []KeySpec
	// KeysFunc finds the keys if Keys cannot describe them. args has passed the arity check.
	KeysFunc func(args [][]byte) []KeyRef
	// Timeout returns the timeout of a blocking command in milliseconds, where 0 means forever. ok is false if the call
	// does not block or its timeout is invalid.
	Timeout func(args [][]byte) (millis int64, ok bool)
	// TimeoutPlace says which argument that is, so that the proxy can shorten it.
	TimeoutPlace effect.TimeoutPlace
	// Effect decides how the proxy and the HTTP API treat the command. Its zero value is safe.
	Effect effect.Effect
	// OnlyReads, if not nil, recognizes the calls of a write command that can run as reads, such as SORT without STORE.
	OnlyReads func(args [][]byte) bool
	Group     string
	Since     string
	// Categories are ACL categories beyond those that follow from flags and group, without the "@".
	Categories []string
	// Tips are Redis 7.0's command tips.
	Tips []string
	// Deprecated is the version since which the command is deprecated, ReplacedBy what to use instead.
	Deprecated, ReplacedBy string
	Summary                string
	Complexity             string
	// Subcommands makes the command a container.
	Subcommands []*Spec
	// Module is the ModuleInfo.Name of the module that has the command in Redis, if any. Package fsm sets it.
	Module string
	// Parent is the container of a subcommand. Table.Add sets it.
	Parent *Spec
	// Level is the lowest cluster level (fsm.Level) at which the command exists. An older build would stop if it found
	// the command in the log. Package fsm sets it.
	Level uint32
	// Impl is set by engine.Bind if the state machine executes the command. It is an *engine.Command, a type that this
	// package cannot import.
	Impl any

	// AllShards is set if the node that gets the command has it carried out on every shard.
	AllShards bool
	// ReadsFeeds is set if the command works on the streams of change feeds.
	ReadsFeeds bool

	singleKey bool // caches hasSingleKey for Slot
}

// Is reports whether any of the flags is set.
func (s *Spec) Is(f Flags) bool { return s.Flags&f != 0 }

// InFSM reports whether the state machine executes the command; the others are the connection's or the server's.
func (s *Spec) InFSM() bool { return s.Impl != nil }

// MayLog reports whether a command that is not flagged as a write may still need the log, because it affects all nodes
// (PUBLISH) or may turn out to write (a script). Read-only commands such as PFCOUNT never do.
func (s *Spec) MayLog() bool { return s.InFSM() && s.Is(MayReplicate) && !s.Is(Write|ReadOnly) }

// RunsScript reports whether the command runs a script or function, whose effects are unknown until it executes.
func (s *Spec) RunsScript() bool {
	return s.Is(SkipMonitor) && s.Is(MovableKeys) && s.Group == "scripting"
}

// Writes reports whether a call is a write.
func (s *Spec) Writes(args [][]byte) bool {
	return s.Is(Write) && (s.OnlyReads == nil || !s.OnlyReads(args))
}

// NamesAllKeys reports whether the command has keys, and touches none but those that FindKeys returns.
func (s *Spec) NamesAllKeys() bool {
	unknown := func(k KeySpec) bool { return k.Index == 0 && k.Keyword == "" }
	return len(s.Keys) > 0 && !s.RunsScript() && !slices.ContainsFunc(s.Keys, unknown)
}

// ArityOK checks an argument count that includes the command name.
func (s *Spec) ArityOK(argc int) bool {
	if s.Arity < 0 {
		return argc >= -s.Arity
	}
	return argc == s.Arity
}

// Table holds every command by name. It is filled before it is shared and read-only from then on.
type Table struct {
	byName  map[string]*Spec
	list    []*Spec
	modules []ModuleInfo
}

// NewTable returns an empty table.
func NewTable() *Table { return &Table{byName: make(map[string]*Spec)} }

// Add registers a command and its subcommands. It panics on a duplicate name.
func (t *Table) Add(s *Spec) {
	t.put(s)
	t.list = append(t.list, s)
	for _, sub := range s.Subcommands {
		t.put(sub)
		sub.Parent = s
		if !strings.HasPrefix(sub.Name, s.Name+"|") {
			panic("command: subcommand " + sub.Name + " does not start with " + s.Name + "|")
		}
	}
}

func (t *Table) put(s *Spec) {
	if s.Name == "" {
		s.Name, _, _ = strings.Cut(s.Syntax, " ")
	}
	if !s.singleKey && s.hasSingleKey() { // A spec that another table has added may be in use, and is only read.
		s.singleKey = true
	}
	if _, dup := t.byName[s.Name]; dup {
		panic("command: " + s.Name + " registered twice")
	}
	t.byName[s.Name] = s
}

// All returns the commands in the order of registration, without subcommands.
func (t *Table) All() []*Spec { return t.list }

// Each yields every command, followed by its subcommands.
func (t *Table) Each(yield func(*Spec) bool) {
	for _, s := range t.list {
		for _, s := range append([]*Spec{s}, s.Subcommands...) {
			if !yield(s) {
				return
			}
		}
	}
}

// Get finds a command or ("container|sub") a subcommand by its lower-case name.
func (t *Table) Get(name string) *Spec { return t.byName[name] }

const nameBytesMax = 64 // no command has a longer name

// Lookup finds the command that args name, ignoring case, or returns nil. For a container it returns the subcommand if
// the second argument names one, and otherwise the container itself.
func (t *Table) Lookup(args [][]byte) *Spec {
	var buf [2*nameBytesMax + 1]byte
	if len(args) == 0 || len(args[0]) > nameBytesMax {
		return nil
	}
	name := appendLower(buf[:0], args[0])
	s := t.byName[string(name)]
	if s == nil || s.Parent != nil {
		return nil
	}
	if len(s.Subcommands) == 0 || len(args) < 2 || len(args[1]) > nameBytesMax {
		return s
	}
	name = appendLower(append(name, '|'), args[1])
	if sub := t.byName[string(name)]; sub != nil {
		return sub
	}
	return s
}

func appendLower(dst, src []byte) []byte {
	for _, c := range src {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}
