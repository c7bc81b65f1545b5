package revert

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	// wholeKeysMax and wholeBytesMax are the most keys and bytes of one transaction. A revert that stays within them
	// can be sent whole, as a single transaction. There is a limit because the application's writes wait while a
	// transaction is applied. The numbers keep a transaction below 32 MiB, which is a size that every node accepts.
	// They keep the list of its watched keys below that size too.
	//
	// The one exception is a single value above wholeBytesMax, which gets a transaction of its own.
	wholeKeysMax  = 250_000
	wholeBytesMax = 28 << 20
	// If a revert needs several transactions anyway, it keeps them small: each has at most stepKeysMax keys and
	// stepBytesMax bytes. Only a group that is larger by itself gets a larger transaction.
	stepKeysMax  = 1000
	stepBytesMax = 4 << 20
	// keyOverheadBytes serves to estimate the size of a transaction: each key counts with the length of its payload,
	// twice the length of its name, and this overhead.
	keyOverheadBytes = 64
	// EXEC puts the names of the watched keys into the log, so that every node can check whether those keys have
	// changed. All those names must fit into one log entry. To estimate the size of that entry, each watched key counts
	// with the length of its name plus watchOverheadBytes. entryOverheadBytes is added once for the whole entry.
	entryOverheadBytes = 1 << 10
	watchOverheadBytes = 32
)

// batch is a list of changes, such as those that one transaction writes.
type batch []*change

func slotOf(c *change) int { return slots.Of([]byte(c.Name)) }

// where returns a new batch with the changes for which the function keep returns true.
func (b batch) where(keep func(*change) bool) (kept batch) {
	for i, c := range b {
		if !keep(c) {
			continue
		}
		if kept == nil { // Most callers keep all changes or none, so allocate late, and only once.
			kept = make(batch, 0, len(b)-i)
		}
		kept = append(kept, c)
	}
	return kept
}

func (b batch) in(states ...state) batch {
	kept := make(batch, 0, b.count(states...))
	for _, c := range b {
		if slices.Contains(states, c.state) {
			kept = append(kept, c)
		}
	}
	return kept
}

func (b batch) count(states ...state) (n int) {
	for _, c := range b {
		if slices.Contains(states, c.state) {
			n++
		}
	}
	return n
}

// runs sorts the changes into batches by a number that each change has, such as its database or slot. It returns one
// batch for each number that occurs, in ascending order.
func (b batch) runs(number func(*change) int) (all []batch) {
	sorted := b.sorted(func(x, y *change) int { return cmp.Compare(number(x), number(y)) })
	from := 0
	for i, c := range sorted {
		if end := i + 1; end == len(sorted) || number(c) != number(sorted[end]) {
			all = append(all, sorted[from:end:end])
			from = end
		}
	}
	return all
}

// sorted returns the changes in the given order, and keeps equal ones in their present order. It never modifies b: the
// result is a copy, or b itself if b is in order already.
func (b batch) sorted(order func(x, y *change) int) batch {
	if !slices.IsSortedFunc(b, order) {
		b = slices.Clone(b)
		slices.SortStableFunc(b, order)
	}
	return b
}

// byDatabase divides the changes into parts that can each be read with one pipeline. A part has keys of one database,
// and at most stepKeysMax of them.
func (b batch) byDatabase() (parts []batch) {
	for _, run := range b.runs(func(c *change) int { return c.DB }) {
		parts = slices.AppendSeq(parts, slices.Chunk(run, stepKeysMax))
	}
	return parts
}

func (b batch) singly() []batch { return slices.Collect(slices.Chunk(b, 1)) }

// byGroup returns one batch for each group that has changes in b. The batches are in the order in which their groups
// first appear in b.
func (b batch) byGroup() (all []batch) {
	places := map[*group]int{}
	all = make([]batch, 0, len(b))
	for at, c := range b {
		if len(c.group.members) == 1 { // A group of one key needs no place in the map, and there may be millions.
			all = append(all, b[at:at+1:at+1])
			continue
		}
		i, known := places[c.group]
		if !known {
			i, all = len(all), append(all, nil)
			places[c.group] = i
		}
		all[i] = append(all[i], c)
	}
	return all
}

// capacity is what the cluster allows in one transaction.
type capacity struct {
	// bySlot is set once the run knows that all keys of a transaction must be in one slot, as with shards.
	bySlot bool
	// entryBytes is the smallest raft-max-entry-bytes among the leaders, or 0 if no leader has told that setting. It
	// limits how many keys one transaction can watch.
	entryBytes int64
}

func (c capacity) canWatch(bytes int64) bool {
	return c.entryBytes == 0 || bytes+entryOverheadBytes <= c.entryBytes
}

func (c capacity) holds(b batch) bool {
	return len(b) == 1 || len(b) <= wholeKeysMax && b.bytes() <= wholeBytesMax && c.canWatch(b.watchBytes()) &&
		(!c.bySlot || len(b.runs(slotOf)) == 1)
}

// pack distributes changes over transactions, and returns a batch for each transaction. Each element of units is a set
// of changes that should be written together, such as a group.
//
// Several units share a transaction as long as the transaction stays small: it has at most keysMax keys and
// stepBytesMax bytes, and all its keys can be watched. A unit that exceeds keysMax or stepBytesMax by itself gets a
// transaction of its own. A unit is split only if even the largest possible transaction cannot hold it (see holds).
//
// The units that free memory come first, so that they make room for the units that need more memory.
func (c capacity) pack(units []batch, keysMax int) (all []batch) {
	slices.SortStableFunc(units, func(a, b batch) int { return cmp.Compare(a.growth(), b.growth()) })
	var bytes, watched int64
	for _, unit := range units {
		if !c.holds(unit) {
			all = append(all, c.pack(unit.singly(), keysMax)...)
			bytes = stepBytesMax
			continue
		}
		bytes, watched = bytes+unit.bytes(), watched+unit.watchBytes()
		if len(all) == 0 || len(all[len(all)-1])+len(unit) > keysMax || bytes > stepBytesMax || !c.canWatch(watched) {
			all, bytes, watched = append(all, nil), unit.bytes(), unit.watchBytes()
		}
		all[len(all)-1] = append(all[len(all)-1], unit...)
	}
	return all
}

func (b batch) names() []string {
	names := make([]string, 0, len(b))
	for _, c := range b {
		names = append(names, c.Name)
	}
	return names
}

func (b batch) bytes() (sum int64) {
	for _, c := range b {
		sum += int64(2*len(c.Name) + len(c.payload) + keyOverheadBytes)
	}
	return sum
}

func (b batch) watchBytes() (sum int64) {
	for _, c := range b {
		sum += int64(len(c.Name) + watchOverheadBytes)
	}
	return sum
}

func (b batch) growth() (sum int64) {
	for _, c := range b {
		sum += c.growth
	}
	return sum
}

func (b batch) set(s state) {
	for _, c := range b {
		c.state = s
	}
}

// look reads the current value of each key from the cluster, and records it in the key's change.
func (b batch) look(conn *respclient.Conn) error {
	for _, part := range b.byDatabase() {
		isString := func(i int) bool { return part[i].from().IsString() }
		if err := content.Visit(content.OnConn(conn), part[0].DB, part.names(), isString, part.see); err != nil {
			return err
		}
	}
	return nil
}

func (b batch) see(values []content.Value) error {
	for i, c := range b {
		// ErrChanged and WRONGTYPE mean that a client has changed the key while it was being read. That is no reason to
		// stop: the run decides later, after it has read the archive, whether the key is a conflict.
		if err := values[i].Err; err != nil && !errors.Is(err, content.ErrChanged) && !errcode.Is(err, errcode.WrongType) {
			return inKey(c.Name, err)
		}
		c.see(values[i])
	}
	return nil
}

// watch WATCHes the keys. A plain WATCH overlooks XACK and XREADGROUP, which the revert would then undo unseen.
func (b batch) watch(conn *respclient.Conn) error {
	if err := pipeline(conn, [][]string{{"CLIENT", "CAPA", "watch-groups"}}); err != nil {
		return err
	}
	for _, part := range b.byDatabase() {
		if err := send(conn, part[0].DB, append([]string{"WATCH"}, part.names()...)); err != nil {
			return err
		}
	}
	return nil
}

// queue sends MULTI, then the mark that identifies the transaction in the archive, then the writes of the batch, but no
// EXEC. The node checks permissions and sizes as it queues each command, so such errors appear before anything is
// written.
//
// The result has an element for each queued command, in the order in which EXEC will return their replies. The element
// is the change that the command writes, or nil for the mark and for a SELECT.
func (b batch) queue(conn *respclient.Conn, mark string) (queued batch, _ error) {
	b = b.sorted(byGrowth)
	db := b[0].DB
	// Wait for the reply to MULTI before sending any write. If MULTI were refused, writes that were already on their
	// way would run one by one, outside any transaction.
	if err := send(conn, db, []string{"MULTI"}); err != nil {
		return nil, err
	}
	calls := [][]string{markCall(mark)}
	queued = make(batch, 1, 1+len(b))
	for part := range slices.Chunk(b, stepKeysMax) {
		for _, c := range part {
			if c.DB != db {
				db = c.DB
				calls, queued = append(calls, []string{"SELECT", strconv.Itoa(db)}), append(queued, nil)
			}
			calls, queued = append(calls, c.write()), append(queued, c)
		}
		if err := pipeline(conn, calls); err != nil {
			return nil, err
		}
		calls = calls[:0]
	}
	return queued, nil
}

// byGrowth is an order of writes: first those that free memory, then those that need no more and no less, then those
// that need more. Within each of the three, the writes are ordered by database, which saves SELECTs.
func byGrowth(a, b *change) int {
	return cmp.Or(cmp.Compare(cmp.Compare(a.growth, 0), cmp.Compare(b.growth, 0)), cmp.Compare(a.DB, b.DB))
}

// send selects a database and runs a command.
func send(conn *respclient.Conn, db int, call []string) error {
	replies, err := content.OnConn(conn).Pipeline(db, [][]string{call})
	if err != nil {
		return err
	}
	return refusal(call, replies[0])
}

// pipeline sends all calls, then reads their replies, and returns at the first error. It reads nothing while it sends,
// so use it only for calls whose replies are short enough to wait in the connection's buffers.
func pipeline(conn *respclient.Conn, calls [][]string) error {
	const framingBytes = 12 // an estimate of what RESP adds to a word; it only sizes the buffer
	size := 0
	for _, call := range calls {
		for _, word := range call {
			size += len(word) + framingBytes
		}
	}
	request := make([]byte, 0, size)
	for _, call := range calls {
		request = respclient.AppendCommand(request, call...)
	}
	if err := conn.SendRaw(request); err != nil {
		return err
	}
	for _, call := range calls {
		reply, err := conn.ReceiveNext()
		if err = cmp.Or(err, refusal(call, reply)); err != nil {
			return err
		}
	}
	return nil
}

func refusal(call []string, reply respclient.Value) error {
	if !reply.IsError() {
		return nil
	}
	return fmt.Errorf("%.100q: %w", strings.Join(call[:min(len(call), 2)], " "), respclient.ReplyError(reply.Str))
}

// extremes returns those of the transactions that stand for all, if the user's rights do not depend on the names of
// keys. They are the first with each command in each database, the first with a SELECT, and the largest by each
// measure that a node limits.
func extremes(all []batch) []batch {
	type use struct {
		db       int
		restores bool
	}
	seen, selects := map[use]bool{}, false
	chosen := make([]bool, len(all))
	var largest [4]struct {
		at   int
		size int64
	}
	for i, b := range all {
		var payload, name int
		for _, c := range b {
			payload, name = max(payload, len(c.payload)), max(name, len(c.Name))
			if u := (use{c.DB, c.to().Exists()}); !seen[u] || !selects && c.DB != b[0].DB {
				seen[u], selects, chosen[i] = true, selects || c.DB != b[0].DB, true
			}
		}
		for measure, size := range [...]int64{b.bytes(), b.watchBytes(), int64(payload), int64(name)} {
			if size > largest[measure].size {
				largest[measure].at, largest[measure].size = i, size
			}
		}
	}
	for _, l := range largest {
		chosen[l.at] = true
	}
	var kept []batch
	for i, b := range all {
		if chosen[i] {
			kept = append(kept, b)
		}
	}
	return kept
}

// rehearse tests whether the node would accept the batch. It watches the keys and queues the writes as for a real
// transaction, but then sends DISCARD instead of EXEC.
func (b batch) rehearse(conn *respclient.Conn, mark string) error {
	if err := b.watch(conn); err != nil {
		return err
	}
	if _, err := b.queue(conn, mark); err != nil {
		return err
	}
	return pipeline(conn, [][]string{{"DISCARD"}})
}

// commit writes the changes in one transaction, and gives them the state reverted. The caller must pass the connection
// on which it has WATCHed their keys. If a watched key has changed, EXEC does nothing: commit then returns nil, and the
// changes stay pending.
//
// If the outcome of EXEC is unknown, commit returns an error that ends the run. Only the archive can tell whether the
// transaction was applied, and the next run looks there.
func (b batch) commit(conn *respclient.Conn, mark string) error {
	if len(b) == 0 {
		return pipeline(conn, [][]string{{"MULTI"}, {"DISCARD"}}) // There is nothing to write. DISCARD ends the watches.
	}
	queued, err := b.queue(conn, mark)
	if err != nil {
		return err
	}
	reply, err := respclient.Check(conn.Do("EXEC"))
	if err != nil && (!reply.IsError() || retry.Judge(err) == retry.Unknown) {
		b.set(unknown)
		return retry.Final(fmt.Errorf("it is unknown whether the last write was applied: %w", err))
	}
	for i, result := range reply.Elems {
		switch c := queued[i]; {
		case c == nil:
		case result.IsError():
			err = cmp.Or(err, retry.Final(inKey(c.Name, respclient.ReplyError(result.Str))))
		default:
			c.state = reverted
		}
	}
	return err
}
