package revert

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/tools/content"
)

// These bound one transaction, which holds up the application while it is applied. A larger value goes alone.
const (
	batchKeysMax  = 1000
	batchBytesMax = 4 << 20
)

// batch has changes that one transaction can write.
type batch []*change

func slotOf(c *change) int { return slots.Of([]byte(c.Name)) }
func anySlot(*change) int  { return 0 }

// split puts changes into batches of one database and one group.
func split(changes []*change, group func(*change) int) (all []batch) {
	order := func(a, b *change) int { return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(group(a), group(b))) }
	var bytes int64
	for _, c := range slices.SortedStableFunc(slices.Values(changes), order) {
		last, size := len(all)-1, batch{c}.bytes()
		if last < 0 || order(all[last][0], c) != 0 || len(all[last]) == batchKeysMax || bytes+size > batchBytesMax {
			all = append(all, nil)
			last, bytes = last+1, 0
		}
		all[last] = append(all[last], c)
		bytes += size
	}
	return all
}

// in returns the changes that have a state.
func in(changes []*change, s state) batch {
	return slices.DeleteFunc(slices.Clone(changes), func(c *change) bool { return c.state != s })
}

func (b batch) names() (names []string) {
	for _, c := range b {
		names = append(names, c.Name)
	}
	return names
}

func (b batch) bytes() (sum int64) {
	for _, c := range b {
		sum += int64(len(c.Name) + len(c.payload))
	}
	return sum
}

func (b batch) growth() (sum int64) {
	for _, c := range b {
		sum += c.growth
	}
	return sum
}

func (b batch) mark(s state) {
	for _, c := range b {
		c.state = s
	}
}

// look judges the changes by what the cluster has.
func (b batch) look(conn *respclient.Conn) error {
	values, err := content.Read(content.OnConn(conn), b[0].DB, b.names())
	if err != nil {
		return err
	}
	for i, c := range b {
		// These two errors mean that the key has changed while it was read, which is a conflict.
		if err := values[i].Err; err != nil && !errors.Is(err, content.ErrChanged) && !errcode.Is(err, errcode.WrongType) {
			return inKey(c.Name, err)
		}
	}
	for i, c := range b {
		c.judge(values[i])
	}
	return nil
}

// recheck looks at pending changes again. A write that has left the old value may as well be the application's as
// another revert's, so it is a conflict too.
func (b batch) recheck(conn *respclient.Conn) error {
	err := b.look(conn)
	in(b, done).mark(conflict)
	return err
}

// prepare watches the keys, judges them, and queues the writes of those that are pending. The node checks permissions
// and sizes as it queues them.
func (b batch) prepare(conn *respclient.Conn) error {
	if err := b.send(conn, [][]string{append([]string{"WATCH"}, b.names()...)}); err != nil {
		return err
	}
	if err := b.recheck(conn); err != nil {
		return err
	}
	calls := [][]string{{"MULTI"}}
	for _, c := range in(b, pending) {
		calls = append(calls, c.write())
	}
	return b.send(conn, calls)
}

func (b batch) send(conn *respclient.Conn, calls [][]string) error {
	replies, err := content.OnConn(conn).Pipeline(b[0].DB, calls)
	if i := slices.IndexFunc(replies, respclient.Value.IsError); i >= 0 {
		return fmt.Errorf("%.100q: %w", strings.Join(calls[i][:min(len(calls[i]), 2)], " "), respclient.ReplyError(replies[i].Str))
	}
	return err
}

// rehearse does all that commit does, except for the EXEC.
func (b batch) rehearse(conn *respclient.Conn) error {
	if err := b.prepare(conn); err != nil {
		return err
	}
	return discard(conn)
}

func discard(conn *respclient.Conn) error {
	_, err := respclient.Check(conn.Do("DISCARD"))
	return err
}

// commit takes back those of the changes that are still pending. With new conflicts it goes on only if onConflict
// returns nil.
func (b batch) commit(conn *respclient.Conn, onConflict func() error) error {
	if b = in(b, pending); len(b) == 0 {
		return nil
	}
	err := b.prepare(conn)
	if len(in(b, conflict)) > 0 {
		if err := cmp.Or(onConflict(), err, discard(conn)); err != nil {
			return err
		}
		return b.commit(conn, onConflict)
	} else if err != nil {
		return err
	}
	if applied, err := b.exec(conn); applied || err != nil {
		return err
	}
	if err := b.recheck(conn); err != nil {
		return err
	}
	if len(b) == 1 {
		b.mark(conflict)
	}
	if len(in(b, conflict)) > 0 {
		if err := onConflict(); err != nil {
			return err
		}
		return b.commit(conn, onConflict)
	}
	// Some key was written with the value that it had. If that goes on, halving finds it.
	if err := b[:len(b)/2].commit(conn, onConflict); err != nil {
		return err
	}
	return b[len(b)/2:].commit(conn, onConflict)
}

// exec runs the queued writes, unless a watched key has changed. An unknown outcome ends the run, because only the
// archive can settle it.
func (b batch) exec(conn *respclient.Conn) (applied bool, _ error) {
	reply, err := respclient.Check(conn.Do("EXEC"))
	if err != nil && (!reply.IsError() || retry.Judge(err) == retry.Unknown) {
		b.mark(unknown)
		return false, retry.Final(fmt.Errorf("it is unknown whether the last write was applied: %w", err))
	}
	if err != nil || reply.IsNull() {
		return false, err
	}
	for i, result := range reply.Elems {
		if result.IsError() {
			err = cmp.Or(err, inKey(b[i].Name, respclient.ReplyError(result.Str)))
		} else {
			b[i].state = reverted
		}
	}
	return true, err
}
