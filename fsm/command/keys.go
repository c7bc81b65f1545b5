package command

import (
	"errors"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// ErrNoKeyArguments is returned for a command that never has keys, ErrKeyArguments for arguments in which its keys
// can't be found.
var (
	ErrNoKeyArguments = errors.New("the command has no key arguments")
	ErrKeyArguments   = errors.New("the keys cannot be found in the arguments")
)

// KeyRef is one key among a call's arguments: its position, and what the command does with it.
type KeyRef struct {
	Pos   int
	Flags KeyFlags
}

// HasKeys reports whether the command may have keys.
func (s *Spec) HasKeys() bool {
	return s.KeysFunc != nil || slices.ContainsFunc(s.Keys, func(k KeySpec) bool { return k.Flags&NotKey == 0 })
}

// FindKeys returns the keys of a call, in the order of the key specifications. args counts the name and has passed the
// arity check. The error is ErrNoKeyArguments or ErrKeyArguments; a command whose keys are optional may return none.
func (s *Spec) FindKeys(args [][]byte) ([]KeyRef, error) {
	if !s.HasKeys() {
		return nil, ErrNoKeyArguments
	}
	var refs []KeyRef
	if s.KeysFunc != nil {
		refs = s.funcKeys(args)
	} else {
		refs = s.specKeys(args)
	}
	if len(refs) == 0 && !s.Is(NoMandatoryKeys) {
		return nil, ErrKeyArguments
	}
	for i := range refs {
		refs[i].Flags = s.preciseFlags(args, refs[i].Flags)
	}
	return refs, nil
}

// specKeys evaluates the key specifications. It returns nil if the arguments are malformed or a specification is
// unknown or incomplete.
func (s *Spec) specKeys(args [][]byte) (refs []KeyRef) {
	for i := range s.Keys {
		k := &s.Keys[i]
		if k.Flags&NotKey != 0 {
			continue
		}
		if k.Unknown() {
			return nil
		}
		first := k.begin(args)
		if first == 0 {
			continue // the keyword is absent, and so are its keys
		}
		first, last, ok := k.find(args, first)
		if !ok || first >= len(args) || last >= len(args) || last < first || k.Flags&Incomplete != 0 {
			return nil
		}
		for p := first; p <= last; p += max(k.Step, 1) {
			refs = append(refs, KeyRef{p, k.Flags})
		}
	}
	return refs
}

// begin performs Redis's begin_search step. It returns 0 if the keyword is absent.
func (k *KeySpec) begin(args [][]byte) int {
	if k.Keyword == "" {
		return k.Index
	}
	at, end, step := k.StartFrom, len(args)-1, 1
	if k.StartFrom < 0 {
		at, end, step = len(args)+k.StartFrom, 1, -1
	}
	for ; at > 0 && at < len(args) && at != end; at += step {
		if unicode15.EqualFold(string(args[at]), k.Keyword) {
			return at + 1
		}
	}
	return 0
}

// find performs Redis's find_keys step, starting at position begin.
func (k *KeySpec) find(args [][]byte, begin int) (first, last int, ok bool) {
	switch {
	case k.KeyNum:
		if begin+k.KeyNumIndex >= len(args) {
			return 0, 0, false
		}
		n, err := strconv.ParseUint(string(args[begin+k.KeyNumIndex]), 10, 31)
		first = begin + k.FirstKey
		return first, first + (int(n)-1)*max(k.Step, 1), err == nil && int(n) <= len(args)
	case k.Last >= 0:
		return begin, begin + k.Last, true
	case k.Limit > 1:
		return begin, begin + (len(args)-begin)/k.Limit + k.Last, true
	}
	return begin, len(args) + k.Last, true
}

// funcKeys calls KeysFunc and drops positions that are out of range.
func (s *Spec) funcKeys(args [][]byte) []KeyRef {
	return slices.DeleteFunc(s.KeysFunc(args), func(k KeyRef) bool { return k.Pos <= 0 || k.Pos >= len(args) })
}

// preciseFlags resolves VariableFlags to the access that this particular call makes.
func (s *Spec) preciseFlags(args [][]byte, f KeyFlags) KeyFlags {
	if f&VariableFlags == 0 {
		return f
	}
	switch s.Name {
	case "set":
		if !HasWord(args[min(3, len(args)):], "get") {
			return OW | Update
		}
		return RW | Access | Update
	case "bitfield":
		if !HasWord(args[min(2, len(args)):], "set", "incrby") {
			return RO | Access
		}
		return RW | Access | Update
	}
	return f &^ VariableFlags
}

// KeyRange returns the legacy first key, last key and step of COMMAND INFO. A negative last counts from the end. All
// are 0 if no single range describes the keys.
func (s *Spec) KeyRange() (first, last, step int) {
	if len(s.Keys) == 1 && s.Keys[0].plain() {
		return s.Keys[0].Index, s.Keys[0].absoluteLast(), s.Keys[0].Step
	}
	for i := range s.Keys {
		k := &s.Keys[i]
		if !k.plain() {
			continue
		}
		if k.Step != 1 || (last != 0 && last != k.Index-1) {
			return 0, 0, 0 // a gap: no single range covers them
		}
		if first == 0 || k.Index < first {
			first = k.Index
		}
		// The unsigned comparison orders negative positions after all others.
		if end := k.absoluteLast(); uint(end) > uint(last) {
			last = end
		}
		step = 1
	}
	return first, last, step
}

// Unknown reports whether the specification cannot locate its keys, which leaves them to KeysFunc.
func (k *KeySpec) Unknown() bool { return k.Keyword == "" && k.Index == 0 }

// plain reports whether the keys are a range that starts at a fixed position.
func (k *KeySpec) plain() bool { return k.Keyword == "" && !k.KeyNum && !k.Unknown() }

func (k *KeySpec) absoluteLast() int {
	if k.Last >= 0 {
		return k.Index + k.Last
	}
	return k.Last
}
