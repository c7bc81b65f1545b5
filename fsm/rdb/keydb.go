package rdb

import (
	"iter"
	"strconv"
)

// KeyDB lets the members of any collection expire. Each deadline is a pair of auxiliary fields behind the value.
const (
	keydbMember   = "keydb-subexpire-key"
	keydbDeadline = "keydb-subexpire-when"
	// keydbMemberHead begins such a pair. The second byte is the length of the name, which is too short to compress.
	keydbMemberHead = "\xFA\x13" + keydbMember
)

// HasMemberDeadlines reports whether KeyDB's deadlines of members follow the value that has just been consumed.
func (r *Reader) HasMemberDeadlines() bool {
	// Each byte is awaited only if those before it match, because a source may pause after the end of its file.
	for i := range len(keydbMemberHead) {
		if len(r.buf)-r.at <= i && !r.fill(i+1) || r.buf[r.at+i] != keydbMemberHead[i] {
			return false
		}
	}
	return true
}

// MemberDeadlines iterates over those members or fields, with their deadlines in Unix milliseconds. If the caller does
// not ask for them, Next returns them as Aux records.
func (r *Reader) MemberDeadlines() iter.Seq2[[]byte, int64] {
	return func(yield func([]byte, int64) bool) {
		for r.HasMemberDeadlines() {
			r.bytes(len(keydbMemberHead))
			member := retain(&r.scratch.name, r.text())
			paired := r.byte() == opAux && string(r.text()) == keydbDeadline
			at, err := strconv.ParseInt(string(r.text()), 10, 64)
			if !paired || err != nil {
				r.corrupt("an expiry of KeyDB is malformed")
			}
			if r.err != nil || !yield(member, max(at, 1)) {
				return
			}
		}
	}
}
