package resp

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/pubsub"
)

// clientType is the argument of TYPE in CLIENT LIST and CLIENT KILL.
type clientType uint8

const (
	typeNormal clientType = iota
	typeMaster
	typeReplica
	typePubSub
)

func parseClientType(arg []byte) (t clientType, errText string) {
	switch strings.ToLower(string(arg)) {
	case "normal":
		return typeNormal, ""
	case "master", "primary":
		return typeMaster, ""
	case "slave", "replica":
		return typeReplica, ""
	case "pubsub":
		return typePubSub, ""
	}
	return 0, "ERR Unknown client type '" + clipText(arg) + "'"
}

// clientType never returns typeMaster, and typeReplica only for external replicas: members use the peer port.
func (c *conn) clientType() clientType {
	if c.shared.replica.Load() {
		return typeReplica
	}
	if c.subs.Any() {
		return typePubSub
	}
	return typeNormal
}

// conn returns the connection with that id, or nil if there is none or it is closing.
func (s *Server) conn(id int64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.conns[id]; c != nil && !c.hidden() {
		return c
	}
	return nil
}

// sortedConns returns the connections that CLIENT LIST shows, oldest first.
func (s *Server) sortedConns() []*conn {
	var all []*conn
	s.forEachConn(func(c *conn) {
		if !c.hidden() {
			all = append(all, c)
		}
	})
	slices.SortFunc(all, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	return all
}

func clientInfo(c *conn, args [][]byte) {
	c.publishCall(args)
	c.w.Verbatim("txt", string(c.appendInfo(nil, c.srv.now())))
}

func clientList(c *conn, args [][]byte) {
	c.publishCall(args)
	f, errText := c.parseClientFilter(args[2:], false)
	if errText != "" {
		c.w.Error(errText)
		return
	}
	var candidates []*conn
	for _, id := range f.ids { // Redis 7.0 lists them in the order asked for
		candidates = append(candidates, c.srv.conn(id))
	}
	if f.ids == nil {
		candidates = c.srv.sortedConns()
	}
	var b []byte
	now := c.srv.now()
	for _, o := range candidates {
		if o != nil && f.matches(o) {
			b = o.appendInfo(b, now)
		}
	}
	c.w.Verbatim("txt", string(b))
}

// appendInfo appends the connection's line of CLIENT LIST, with the fields of Redis 7.0 in their order and those of 7.2
// behind them.
func (c *conn) appendInfo(b []byte, now time.Time) []byte {
	sh := &c.shared
	sh.mu.Lock()
	name, libName, libVer := sh.name, sh.libName, sh.libVer
	sh.mu.Unlock()
	text := func(field, v string) { b = append(append(append(append(b, field...), '='), v...), ' ') }
	number := func(field string, n int64) { text(field, strconv.FormatInt(n, 10)) }

	number("id", c.id)
	text("addr", c.nc.RemoteAddr().String())
	text("laddr", c.nc.LocalAddr().String())
	number("fd", netpoll.Descriptor(c.sock))
	text("name", name)
	number("age", wholeSeconds(now.Sub(sh.created)))
	number("idle", c.idleSeconds(now))
	tracked, redirect := c.srv.tracker.Describe(c.w)
	text("flags", c.flagLetters(tracked))
	number("db", sh.db.Load())
	number("sub", c.subs.Count(pubsub.Channel))
	number("psub", c.subs.Count(pubsub.Pattern))
	number("ssub", c.subs.Count(pubsub.ShardChannel))
	number("multi", sh.multi.Load())

	query, buffer, writer := sh.queryBytes.Load(), sh.queryBuffer.Load(), sh.writerBytes.Load()
	number("qbuf", query)
	number("qbuf-free", max(buffer-query, 0))
	number("argv-mem", sh.argBytes.Load())
	number("multi-mem", sh.queuedBytes.Load())
	number("rbs", writer)
	number("rbp", sh.writerPeak.Load())
	// The chunk being sent stands for Redis's static buffer, and the other chunks and pushes for its reply list.
	sending, chunks, queued := c.out.Stats()
	pushes, pushBytes := c.pushes.Stats()
	number("obl", sending)
	number("oll", int64(chunks+pushes))
	number("omem", queued+pushBytes)
	number("tot-mem", connBaseBytes+c.memory())
	events := "r"
	if c.out.Active.Load() {
		events = "w"
	}
	text("events", events)
	cmd := "NULL"
	if spec := sh.lastCmd.Load(); spec != nil {
		cmd = spec.Name
	}
	text("cmd", cmd)
	text("user", sh.user.Load().Name)
	number("redir", redirect)
	number("resp", sh.proto.Load())
	text("lib-name", libName)
	text("lib-ver", libVer)
	b[len(b)-1] = '\n'
	return b
}

func wholeSeconds(d time.Duration) int64 { return int64(max(d, 0) / time.Second) }

// flagLetters returns the flags field of CLIENT LIST. tracked holds the flags of CLIENT TRACKING.
func (c *conn) flagLetters(tracked string) string {
	var b []byte
	sh := &c.shared
	for _, f := range []struct {
		set     bool
		letters string
	}{
		{sh.replica.Load(), "S"}, {sh.monitoring.Load(), "O"}, {c.subs.Any(), "P"}, {sh.multi.Load() >= 0, "x"}, {sh.blocked.Load(), "b"}, {true, tracked},
		{c.watchBroken(), "d"}, {sh.closing.Load(), "c"}, {sh.readOnly.Load(), "r"},
		{sh.noEvict.Load(), "e"}, {sh.noTouch.Load(), "T"},
	} {
		if f.set {
			b = append(b, f.letters...)
		}
	}
	if len(b) == 0 {
		return "N"
	}
	return string(b)
}

// watchBroken reports whether a key that the connection watches has been modified: EXEC will fail.
func (c *conn) watchBroken() bool {
	watches := c.shared.watches.Load()
	return watches != nil && !c.srv.backend.WatchesHold(*watches)
}
