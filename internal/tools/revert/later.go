package revert

import (
	"crypto/rand"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/tools/content"
	"github.com/redoubtdb/redoubt/internal/tools/pitr"
)

// A mark is the first command of each transaction that a revert sends. It is a SCAN whose pattern says what the
// transaction is for. The log keeps a transaction's reads, so every release carries the mark into the archive.
const (
	markRevert  = "redoubt-revert "  // and the window
	markUndo    = "redoubt-undo "    // and the window
	markBarrier = "redoubt-barrier " // and a random text
)

func markCall(text string) []string { return []string{"SCAN", "0", "MATCH", text, "COUNT", "1"} }

// markOf returns the pattern of a call that may be a mark, or "".
func markOf(e *fsm.Effect) string {
	if !e.Txn || e.Script != nil || len(e.Args) != len(markCall("")) || !isCall(e, "scan") {
		return ""
	}
	return string(e.Args[3])
}

func isCall(e *fsm.Effect, words ...string) bool {
	return len(e.Args) >= len(words) && slices.EqualFunc(e.Args[:len(words)], words, func(arg []byte, word string) bool {
		return strings.EqualFold(string(arg), word)
	})
}

// marked is a write by a revert of some window, or by its undo.
type marked struct {
	window string
	undo   bool
	at     pitr.Stamp
}

// laterWrites sums up what the archive has for a key after the window. Values alone would mislead: a counter that was
// reverted and incremented looks as if it had never been reverted, and a deposit can make a balance look reverted.
// Writes may be noted in any order, and more than once.
type laterWrites struct {
	// written is the last write without a mark, if there is any.
	written pitr.Stamp
	// marks has the last marked write for each window.
	marks []marked
}

func (l *laterWrites) noteWrite(at pitr.Stamp) {
	if l.written.Before(at) {
		l.written = at
	}
}

func (l *laterWrites) noteMark(m marked) {
	if i := slices.IndexFunc(l.marks, func(o marked) bool { return o.window == m.window }); i < 0 {
		l.marks = append(l.marks, m)
	} else if l.marks[i].at.Before(m.at) {
		l.marks[i] = m
	}
}

// revertedAt returns when a revert of the window has written the key, unless that was undone.
func (l *laterWrites) revertedAt(window string) (at pitr.Stamp, reverted bool) {
	for _, m := range l.marks {
		if m.window == window && !m.undo {
			return m.at, true
		}
	}
	return at, false
}

func (l *laterWrites) hasMark(window string) bool {
	return slices.ContainsFunc(l.marks, func(m marked) bool { return m.window == window })
}

// writtenSince includes the stamp itself, which a blocked client shares with the transaction that has served it.
func (l *laterWrites) writtenSince(at pitr.Stamp) bool {
	return l.written != (pitr.Stamp{}) && !l.written.Before(at)
}

// revertedSince reports whether a revert has written the key after a stamp, and was not undone.
func (l *laterWrites) revertedSince(at pitr.Stamp) bool {
	return slices.ContainsFunc(l.marks, func(m marked) bool { return !m.undo && at.Before(m.at) })
}

// follower takes the archive's writes after the window to the changes.
type follower struct {
	byKey map[fsm.ChangedKey]*change
	// last is the last mark that was seen. It holds for the calls that have its stamp.
	last marked
	// barrier is the mark that is awaited, or "".
	barrier string
	// now is the cluster's time, as of the last barrier.
	now int64
}

// newBarrier returns a transaction that changes nothing, but counts as a write and so gets to the archive. Once that
// has it, it has all that the shard did before. No deadline is earlier than 0, so GT never holds.
func (f *follower) newBarrier(key string) [][]string {
	f.barrier = markBarrier + rand.Text()
	return [][]string{{"MULTI"}, markCall(f.barrier), {"PEXPIREAT", key, "0", "GT"}, {"EXEC"}}
}

func (f *follower) note(w pitr.Write) {
	switch text := markOf(w.Effect); {
	case text != "":
		f.noteMark(text, w.At)
	case w.Flushed:
		f.noteFlush(w)
	case w.Args != nil && w.At == f.last.at:
		if len(w.Args) > 1 && !w.Failed { // The UNLINK of a key that has expired changes none.
			if c := f.byKey[fsm.ChangedKey{DB: w.DB, Name: string(w.Args[1])}]; c != nil {
				c.later.noteMark(f.last)
			}
		}
		return
	}
	if !isByClient(w) {
		return
	}
	for _, key := range w.Keys {
		if c := f.byKey[key]; c != nil {
			c.later.noteWrite(w.At)
		}
	}
}

// isByClient is false for an expiry or an eviction.
func isByClient(w pitr.Write) bool {
	return w.Unit > 0 || w.Kind == fsm.EntryPutBack || w.Kind == fsm.EntryImport || w.Kind == fsm.EntryRestore
}

func (f *follower) noteMark(text string, at pitr.Stamp) {
	if window, ok := strings.CutPrefix(text, markRevert); ok {
		f.last = marked{window: window, at: at}
	} else if window, ok := strings.CutPrefix(text, markUndo); ok {
		f.last = marked{window: window, undo: true, at: at}
	} else if text == f.barrier {
		f.barrier, f.now = "", at.Time
	}
}

// noteFlush counts a flush, a swap or a whole restore as a write to the keys that existed, and a swap also to those
// that it has brought. A key that a restore has brought shows in the value.
func (f *follower) noteFlush(w pitr.Write) {
	reaches := func(int) bool { return true }
	if isCall(w.Effect, "flushdb") {
		reaches = func(db int) bool { return db == w.DB }
	} else if isCall(w.Effect, "swapdb") {
		a, b := swappedDatabases(w.Effect)
		reaches = func(db int) bool { return a != b && (db == a || db == b) }
	}
	for _, c := range f.byKey {
		if reaches(c.DB) && w.Owned.Has(slotOf(c)) && (w.At.Time <= c.lastsUntil || c.existsIn(w.Swapped)) {
			c.later.noteWrite(w.At)
		}
	}
}

// swappedDatabases takes a SWAPDB that has succeeded.
func swappedDatabases(e *fsm.Effect) (a, b int) {
	a, _ = strconv.Atoi(string(e.Args[1]))
	b, _ = strconv.Atoi(string(e.Args[2]))
	return a, b
}

// existsIn is false if m is nil. In doubt it is true, which makes a conflict.
func (c *change) existsIn(m *fsm.Machine) bool {
	if m == nil {
		return false
	}
	replies, err := content.OnMachine(m).Pipeline(c.DB, [][]string{{"EXISTS", c.Name}})
	return err != nil || replies[0].Text() != "0"
}
