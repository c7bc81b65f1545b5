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
	if c.Shared.Replica.Load() {
		return typeReplica
	}
	if c.Subs.Any() {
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
	slices.SortFunc(all, func(a, b *conn) int { return cmp.Compare(a.ID(), b.ID()) })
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
	sh := &c.Shared
	sh.Mu.Lock()
	name, libName, libVer := sh.Name, sh.LibName, sh.LibVer
	sh.Mu.Unlock()
	text := func(field, v string) { b = append(append(append(append(b, field...), '='), v...), ' ') }
	number := func(field string, n int64) { text(field, strconv.FormatInt(n, 10)) }

	number("id", c.ID())
	text("addr", c.Addr.String())
	text("laddr", c.LAddr.String())
	number("fd", netpoll.Descriptor(c.sock))
	text("name", name)
	number("age", wholeSeconds(now.Sub(sh.Created)))
	number("idle", c.idleSeconds(now))
	tracked, redirect := c.srv.events.Tracker.Describe(c.w)
	text("flags", c.flagLetters(tracked))
	number("db", sh.DB.Load())
	number("sub", c.Subs.Count(pubsub.Channel))
	number("psub", c.Subs.Count(pubsub.Pattern))
	number("ssub", c.Subs.Count(pubsub.ShardChannel))
	number("multi", sh.Multi.Load())

	query, buffer, writer := sh.Buffers.Query.Load(), sh.Buffers.QueryCap.Load(), sh.Buffers.Reply.Load()
	number("qbuf", query)
	number("qbuf-free", max(buffer-query, 0))
	number("argv-mem", sh.Buffers.Args.Load())
	number("multi-mem", sh.Buffers.Queued.Load())
	number("rbs", writer)
	number("rbp", sh.Buffers.Peak.Load())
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
	if spec := sh.LastCmd.Load(); spec != nil {
		cmd = spec.Name
	}
	text("cmd", cmd)
	text("user", sh.User.Load().Name)
	number("redir", redirect)
	number("resp", sh.Proto.Load())
	text("lib-name", libName)
	text("lib-ver", libVer)
	b[len(b)-1] = '\n'
	return b
}

func wholeSeconds(d time.Duration) int64 { return int64(max(d, 0) / time.Second) }

// flagLetters returns the flags field of CLIENT LIST. tracked holds the flags of CLIENT TRACKING.
func (c *conn) flagLetters(tracked string) string {
	var b []byte
	sh := &c.Shared
	for _, f := range []struct {
		set     bool
		letters string
	}{
		{sh.Replica.Load(), "S"}, {sh.Monitoring.Load(), "O"}, {c.Subs.Any(), "P"}, {sh.Multi.Load() >= 0, "x"}, {sh.Blocked.Load(), "b"}, {true, tracked},
		{c.watchBroken(), "d"}, {sh.Closing.Load(), "c"}, {sh.ReadOnly.Load(), "r"},
		{sh.NoEvict.Load(), "e"}, {sh.NoTouch.Load(), "T"},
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
	watches := c.Shared.Watches.Load()
	return watches != nil && !c.srv.backend.WatchesHold(*watches)
}
