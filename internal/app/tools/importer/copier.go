package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	// scanCount sets the size of the batches in which changed keys are read from the source. A batch has up to
	// scanCount keys times the number of the source's masters, so up to 600 keys if there are three masters.
	scanCount = 200
	// expireTimeSince is the first major version of Redis with PEXPIRETIME.
	expireTimeSince = 7
	redirectsMax    = 5
)

// keyCopier copies the current values of keys from the source to the cluster, by DUMP and RESTORE.
type keyCopier struct {
	im     *importer
	source *sourceMasters
	keys   uint64
	bytes  int64
	// persistent counts the copied values without a deadline.
	persistent int
	// keepsOwn is set during the first pass of a scan, when a key in the cluster is not yet a copy of the source's. So
	// the key must stay if the source has no value for it that can be imported.
	keepsOwn bool
	// onCopied, if set, is told the size of each value.
	onCopied func(k dbKey, bytes int)
	// dumped has the time series that were found among the replies which receiveAll is reading. DUMP leaves out the
	// rules of a series. So a series waits here, and is sent to the cluster only once its rules have been read too.
	dumped []dumpedSeries
	// linked, if not nil, collects the names of the series that share a rule with a copied series. copyWithLinked
	// copies those series afterwards.
	linked map[string]bool
}

// keyRead is a key to read from one server of the source. asking is set if the key's slot is migrating to that server,
// which then answers only if ASKING precedes each command.
type keyRead struct {
	key    string
	asking bool
}

func (r keyRead) appendCommand(buf []byte, name string) []byte {
	if r.asking {
		buf = respclient.AppendCommand(buf, "ASKING")
	}
	return respclient.AppendCommand(buf, name, r.key)
}

// receive reads the server's reply to one command for this key. If ASKING was sent ahead of the command, receive first
// skips the reply to ASKING.
func (r keyRead) receive(conn *sourceConn) (respclient.Value, error) {
	v, err := conn.Receive()
	if err == nil && r.asking {
		return conn.Receive()
	}
	return v, err
}

// redirect reports whether the error reply refusal is MOVED or ASK, which means that another server has the key. If so,
// it adds the key to the map redirected, under that server's address.
func (r keyRead) redirect(refusal errcode.Reply, from *sourceConn, redirected map[string][]keyRead) bool {
	to, ok := refusal.Redirect(from.Addr)
	if ok {
		redirected[to.Addr] = append(redirected[to.Addr], keyRead{r.key, to.Asking})
	}
	return ok
}

// copyChanged makes the given keys in the cluster equal to those of the source: it overwrites each key, or deletes the
// key if the source no longer has it. It returns once the cluster has confirmed all these writes.
func (c *keyCopier) copyChanged(ctx context.Context, changed map[int][]string) (err error) {
	for db, keys := range changed {
		if err == nil {
			err = c.copyWithLinked(ctx, db, keys)
		}
	}
	return cmp.Or(c.im.sender.finish(), err)
}

// copyWithLinked copies the keys, and then each time series that shares a rule with one of them. A write to one series
// can change the other through the rule, although the command does not name the other series.
func (c *keyCopier) copyWithLinked(ctx context.Context, db int, keys []string) error {
	c.linked = map[string]bool{}
	defer func() { c.linked = nil }()
	if err := c.replaceKeys(ctx, db, keys); err != nil {
		return err
	}
	for _, key := range keys {
		delete(c.linked, key)
	}
	return c.replaceKeys(ctx, db, slices.Sorted(maps.Keys(c.linked)))
}

func (c *keyCopier) replaceKeys(ctx context.Context, db int, keys []string) error {
	for batch := range slices.Chunk(keys, scanCount*len(c.source.Masters)) {
		if err := c.copyBatch(ctx, db, batch, true); err != nil {
			return err
		}
	}
	return nil
}

// copyBatch copies some keys of one database. It sends its requests to all masters concerned before it reads any reply,
// and follows redirections. If replace is set, it overwrites keys in the cluster, and deletes those that the source no
// longer has. It does not wait for the cluster's replies.
func (c *keyCopier) copyBatch(ctx context.Context, db int, keys []string, replace bool) error {
	if err := cmp.Or(ctx.Err(), c.im.checkDatabase(db)); err != nil {
		return err
	}
	reads := map[string][]keyRead{}
	for _, key := range keys {
		addr := c.source.Owner(key)
		reads[addr] = append(reads[addr], keyRead{key: key})
	}
	for range redirectsMax {
		for addr, list := range reads {
			if err := c.request(ctx, addr, db, list); err != nil {
				return sourceError{err}
			}
		}
		redirected := map[string][]keyRead{}
		for addr, list := range reads {
			conn, err := c.source.conn(ctx, addr)
			if err == nil {
				err = c.receiveAll(conn, list, replace, redirected)
			}
			if err != nil {
				return err
			}
		}
		if reads = redirected; len(reads) == 0 {
			return nil
		}
	}
	return sourceError{errors.New("the masters of the source disagree about the owner of a slot")}
}

func (c *keyCopier) request(ctx context.Context, addr string, db int, reads []keyRead) error {
	conn, err := c.source.conn(ctx, addr)
	if err == nil {
		err = conn.Select(db)
	}
	if err != nil {
		return err
	}
	names := []string{"PEXPIRETIME", "DUMP"}
	if conn.major() < expireTimeSince {
		names[0] = "PTTL"
	}
	var buf []byte
	for _, r := range reads {
		for _, name := range names {
			buf = r.appendCommand(buf, name)
		}
	}
	return conn.SendRaw(buf)
}

func (c *keyCopier) receiveAll(conn *sourceConn, reads []keyRead, replace bool, redirected map[string][]keyRead) error {
	defer func() { c.dumped = nil }()
	for _, r := range reads {
		if err := c.receive(conn, r, replace, redirected); err != nil {
			return err
		}
	}
	if len(c.dumped) == 0 {
		return nil
	}
	return c.storeDumped(conn, replace, redirected)
}

// receive reads the deadline and the payload of one key, and queues the calls that write the key to the cluster. There
// are two exceptions. If the server redirects, the key is added to the map redirected. If the key is a time series, it
// is added to c.dumped, because its rules must be read first.
func (c *keyCopier) receive(conn *sourceConn, r keyRead, replace bool, redirected map[string][]keyRead) (err error) {
	var deadline, value respclient.Value
	var refused errcode.Reply
	for _, v := range []*respclient.Value{&deadline, &value} {
		*v, err = r.receive(conn)
		if err != nil {
			return sourceError{fmt.Errorf("DUMP at %s: %w", conn.Addr, err)}
		}
		if v.IsError() {
			refused = errcode.OfValue(*v)
		}
	}
	switch {
	case r.redirect(refused, conn, redirected):
		return nil
	case refused != "":
		return sourceError{fmt.Errorf("DUMP of the key %.100q at %s: %s", r.key, conn.Addr, refused)}
	case deadline.Int >= 0 && conn.major() < expireTimeSince:
		deadline.Int += time.Now().UnixMilli()
	}
	payload := []byte(value.Str)
	if isSeries(payload) {
		c.dumped = append(c.dumped, dumpedSeries{r, payload, max(deadline.Int, 0)})
		return nil
	}
	return c.store(dbKey{conn.DB, r.key}, payload, max(deadline.Int, 0), replace)
}

// store queues the calls that create a key in the cluster. An empty payload means that the source no longer has the
// key, and if replace is set, the key is then deleted in the cluster.
func (c *keyCopier) store(k dbKey, payload []byte, deadline int64, replace bool) error {
	im, name := c.im, []byte(k.key)
	if what := redisimport.Unsupported(payload); what != "" {
		im.unsupported.add(k.db, name, what)
		if !im.opts.SkipUnsupported {
			return im.checkUnsupported()
		}
		payload = nil
	}
	if len(payload) == 0 && c.keepsOwn {
		return nil
	}
	o := sendOptions(replace)
	// When replacing, delete the cluster's key in two cases. The first is that there is no new value. The second is
	// that the new value is large and has a deadline. A large value is built under a temporary name, and replaces the
	// old value only when it is renamed. If the deadline passes before that, nothing is left to rename. Without the
	// DEL, the cluster would then keep the old value of a key that has expired at the source.
	if replace && (len(payload) == 0 || deadline != 0 && len(payload) > o.RestoreBytesMax) {
		if err := im.sender.enqueue(&redisimport.Call{DB: k.db, Key: name, Args: argsOf("DEL", k.key), Unordered: true}); err != nil {
			return err
		}
	}
	if len(payload) == 0 {
		return nil
	}
	c.keys, c.bytes = c.keys+1, c.bytes+int64(len(payload))
	if deadline == 0 {
		c.persistent++
	}
	if c.onCopied != nil {
		c.onCopied(k, len(payload))
	}
	var leaveOut func(int, []byte, string)
	if im.opts.SkipUnsupported {
		leaveOut = im.unsupported.add
	}
	return redisimport.Restore(k.db, name, deadline, payload, o, im.limits.noteLacks(leaveOut, im.sender.enqueue))
}

// restoreFunctions loads function libraries into every shard. libraries has their code by name, and policy is the last
// argument of FUNCTION RESTORE: APPEND or REPLACE.
func (c *keyCopier) restoreFunctions(libraries map[string]string, policy string) error {
	w := rdb.NewPayload()
	for _, name := range slices.Sorted(maps.Keys(libraries)) {
		w.Function(libraries[name])
	}
	return c.im.sender.broadcast("FUNCTION", "RESTORE", string(w.Payload()), policy)
}
