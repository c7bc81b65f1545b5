package revert

import (
	"crypto/rand"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
)

// A mark is the first command of each transaction that a revert sends. It is a SCAN whose MATCH pattern says what the
// transaction is for, and the pattern begins with one of these prefixes. For example:
//
//	SCAN 0 MATCH "redoubt-revert --first 1234.2 --last 1890.1" COUNT 1
//
// The SCAN changes nothing. But the log keeps all commands of a transaction that writes, even its reads, so the mark
// reaches the archive. A special command for marks would work only on nodes that are new enough to know it, whereas
// SCAN works on nodes of every release.
const (
	markRevert  = "redoubt-revert "  // followed by the flags that name the window
	markUndo    = "redoubt-undo "    // followed by the flags that name the window
	markBarrier = "redoubt-barrier " // followed by a random text
)

func markCall(text string) []string { return []string{"SCAN", "0", "MATCH", text, "COUNT", "1"} }

// markOf returns the MATCH pattern if e looks like a mark, the SCAN by which a revert labels its transactions. It
// returns "" for any other command. The application may send such a SCAN too, so the caller must still check the
// pattern's prefix.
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

// marked describes a transaction that a revert or an undo has sent. The field window is the text that names the window
// in the transaction's mark. The field undo is set for an undo, and the field at is the transaction's place in the log.
type marked struct {
	window string
	undo   bool
	at     pitr.Stamp
}

// laterWrites sums up the writes to one key that the archive has after the window. The run needs them because the key's
// value alone would mislead. Suppose that the window has changed a counter from 5 to 6:
//
//   - A revert sets the counter to 5, and a client then increments it. The value 6 looks as if no revert had run.
//   - No revert has run, and a client decrements the counter. The value 5 looks as if a revert had run.
//
// Only the latest write of each kind is kept, by its place in the log, so writes may be noted in any order, and more
// than once.
type laterWrites struct {
	// written is the place in the log of the last write that did not come from a revert or an undo. It is zero if there
	// is none. Expiry and eviction do not count as writes.
	written pitr.Stamp
	// marks has an element for each window whose revert or undo has written the key. The element is the last such
	// write.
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

// revertedAt returns the stamp at which a revert of the given window last wrote the key. The result reverted is false
// if no such revert has written the key, or if an undo has written it since.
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

// writtenSince reports whether a client, other than a revert or an undo, has written the key at the given stamp or
// later. An equal stamp counts because of blocked clients: if a revert restores a list for which a client waits in
// BLPOP, the client's pop has the same stamp as the revert's transaction.
func (l *laterWrites) writtenSince(at pitr.Stamp) bool {
	return l.written != (pitr.Stamp{}) && !l.written.Before(at)
}

// revertedSince reports whether a revert of any window has written the key after the given stamp, and has not been
// undone since.
func (l *laterWrites) revertedSince(at pitr.Stamp) bool {
	return slices.ContainsFunc(l.marks, func(m marked) bool { return !m.undo && at.Before(m.at) })
}

// A follower watches for conflicts. It is given each write that the archive has after the window. If a write concerns
// the key of a change, the follower records the write in that change's laterWrites. The follower also notices when a
// barrier arrives.
type follower struct {
	byKey map[fsm.ChangedKey]*change
	// The field last describes the most recent transaction of a revert or undo. All commands of a transaction have the
	// same stamp, so a command with the stamp last.at belongs to that transaction.
	last marked
	// The field barrier is the random text by which the awaited barrier will be recognized in the archive. It is ""
	// once the barrier has appeared there, or if none was sent.
	barrier string
	// now is the cluster's time in Unix milliseconds. It is first read with TIME, and later taken from the log time of
	// each barrier that appears in the archive.
	now int64
	// owners says which shard owned which slots when the run last read the archives of all shards. If a slot has
	// moved since then, its former shard may have writes that the run has not seen, so all archives must be read again.
	owners clusterclient.SlotMap
}

// newBarrier returns the commands of a new barrier, and makes the follower look for that barrier in the archive. The
// parameter key can be any key of the shard.
//
// A barrier is a transaction that changes nothing, but counts as a write, and so enters the log and then the archive.
// Once the barrier appears in the archive, all earlier writes of the shard are there too. The write is a PEXPIREAT with
// GT, which only ever makes an expiry time later. The time given is 0, and no expiry time is earlier than that, so the
// command never has an effect.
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
		// The command belongs to the transaction of a revert or undo, so note the mark for the command's key. The key
		// is taken from w.Args, because w.Keys has only the keys that the command has changed. An UNLINK of a key that
		// has already expired changes nothing, but the key must still count as taken back.
		if len(w.Args) > 1 && !w.Failed {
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

// isByClient reports whether somebody asked for the write: with a command, or through an import or a restore.
// isByClient is false for what the cluster does by itself, which is an expiry or an eviction.
//
// A put-back also counts as a client's write. It happens when the cluster pops an element for a client that waits in a
// command such as BLPOP, and then finds that the client has left. The cluster puts the element back, so that it is not
// lost.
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

// noteFlush handles a write that may change any key without naming it: FLUSHALL, FLUSHDB, SWAPDB, or the restore of a
// whole dataset. noteFlush goes through the changes in the affected databases and slots, and decides for each whether
// the write has touched its key.
//
// A flush does nothing to a key that is absent, and so should not make that key a conflict. So noteFlush records a
// write only if the key existed at the time: the value that the run is to replace exists, and had not expired by then
// (change.lastsUntil). A SWAPDB can also create a key, by bringing it from the other database. So for a SWAPDB,
// noteFlush also records a write if the key exists after the swap.
//
// A key that was absent until a restore created it is not noted here. The run notices that conflict later, when it
// compares the key's current value with the expected one.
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

// swappedDatabases returns the two database numbers of a SWAPDB. Use it only for a SWAPDB that has succeeded, because
// it does not check the arguments.
func swappedDatabases(e *fsm.Effect) (a, b int) {
	a, _ = strconv.Atoi(string(e.Args[1]))
	b, _ = strconv.Atoi(string(e.Args[2]))
	return a, b
}

// existsIn reports whether the key exists in the state m. It returns false if m is nil. If the lookup fails it returns
// true, which is the safe answer: the key becomes a conflict, and is not overwritten.
func (c *change) existsIn(m *fsm.Machine) bool {
	if m == nil {
		return false
	}
	replies, err := content.OnMachine(m).Pipeline(c.DB, [][]string{{"EXISTS", c.Name}})
	return err != nil || replies[0].Text() != "0"
}
