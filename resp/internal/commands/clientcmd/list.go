package clientcmd

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/wire"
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
	return 0, "ERR Unknown client type '" + commands.Clip(arg) + "'"
}

// clientType never returns typeMaster, and typeReplica only for external replicas: members use the peer port.
func (o Client) clientType() clientType {
	if o.Session.Shared.Replica.Load() {
		return typeReplica
	}
	if o.Session.Subs.Any() {
		return typePubSub
	}
	return typeNormal
}

func (e Env) info(w *wire.Writer, args [][]byte) {
	e.Owner.PublishCall(args)
	w.Verbatim("txt", string(e.appendInfo(e.Client, nil, e.Now())))
}

func (e Env) list(w *wire.Writer, args [][]byte) {
	e.Owner.PublishCall(args)
	f, errText := e.parseFilter(args[2:], false)
	if errText != "" {
		w.Error(errText)
		return
	}
	rows := e.listHere(f, w.Modern())
	q := members.Question{Topic: members.ListClients, Args: args[2:], Modern: w.Modern()}
	if elsewhere := e.askOthers(f.ids, q); len(elsewhere) > 0 {
		rows = inOrder(append(rows, elsewhere...), f.ids)
	}
	var text strings.Builder
	for _, row := range rows {
		text.Write(row.Text)
	}
	w.Verbatim("txt", text.String())
}

// listHere returns the id and the line of each client of this node that matches.
func (e Env) listHere(f filter, modern bool) (rows []members.Row) {
	var candidates []Client
	for _, id := range f.ids { // Redis 7.0 lists them in the order asked for
		if o, ok := e.find(id); ok {
			candidates = append(candidates, o)
		}
	}
	if f.ids == nil {
		candidates = e.Clients.All()
	}
	now := e.Now()
	for _, o := range candidates {
		if !f.matches(o) {
			continue
		}
		line := e.appendInfo(o, nil, now)
		if modern {
			line = appendModernFields(o, line[:len(line)-1])
		}
		line = appendProxyField(o, line)
		switch {
		case o.Session.Routes():
			line = append(line[:len(line)-1], " proxy=routing\n"...)
		case o.Session.Proxied():
			line = append(line[:len(line)-1], " proxy=plain\n"...)
		}
		rows = append(rows, members.Row{Key: strconv.AppendInt(nil, e.shownID(o.Session.ID()), 10), Text: line})
	}
	return rows
}

// inOrder arranges the rows of several nodes in the order of ids. Without any it sorts them by their cluster ids, which
// all have the same number of digits.
func inOrder(rows []members.Row, ids []int64) (ordered []members.Row) {
	byKey := func(row members.Row, key []byte) int { return bytes.Compare(row.Key, key) }
	slices.SortFunc(rows, func(a, b members.Row) int { return byKey(a, b.Key) })
	if ids == nil {
		return rows
	}
	for _, id := range ids {
		if i, found := slices.BinarySearchFunc(rows, strconv.AppendInt(nil, id, 10), byKey); found {
			ordered = append(ordered, rows[i])
		}
	}
	return ordered
}

// appendInfo appends the connection's line of CLIENT LIST, with the fields of Redis 7.0 in their order and those of 7.2
// behind them.
func (e Env) appendInfo(o Client, b []byte, now time.Time) []byte {
	sh := &o.Session.Shared
	sh.Mu.Lock()
	name, libName, libVer := sh.Name, sh.LibName, sh.LibVer
	sh.Mu.Unlock()
	text := func(field, v string) { b = append(append(append(append(b, field...), '='), v...), ' ') }
	number := func(field string, n int64) { text(field, strconv.FormatInt(n, 10)) }

	socket := o.Conn.Socket()
	number("id", e.shownID(o.Session.ID()))
	text("addr", o.Session.Addr.String())
	text("laddr", o.Session.LAddr.String())
	number("fd", socket.Descriptor)
	text("name", name)
	number("age", wholeSeconds(now.Sub(sh.Created)))
	number("idle", o.idleSeconds(now))
	tracked, redirect := e.Events.Tracker.Describe(o.Writer)
	text("flags", e.flagLetters(o, tracked))
	number("db", sh.DB.Load())
	number("sub", o.Session.Subs.Count(pubsub.Channel))
	number("psub", o.Session.Subs.Count(pubsub.Pattern))
	number("ssub", o.Session.Subs.Count(pubsub.ShardChannel))
	number("multi", sh.Multi.Load())

	query, buffer, writer := sh.Buffers.Query.Load(), sh.Buffers.QueryCap.Load(), sh.Buffers.Reply.Load()
	number("qbuf", query)
	number("qbuf-free", max(buffer-query, 0))
	number("argv-mem", sh.Buffers.Args.Load())
	number("multi-mem", sh.Buffers.Queued.Load())
	number("rbs", writer)
	number("rbp", sh.Buffers.Peak.Load())
	// The chunk being sent stands for Redis's static buffer, and the other chunks and pushes for its reply list.
	number("obl", socket.SendingBytes)
	number("oll", socket.Queued)
	number("omem", socket.QueuedBytes)
	number("tot-mem", socket.Memory)
	events := "r"
	if socket.Writing {
		events = "w"
	}
	text("events", events)
	cmd := "NULL"
	if spec := sh.LastCmd.Load(); spec != nil {
		cmd = spec.Name
	}
	text("cmd", cmd)
	text("user", sh.Who.User.Load().Name)
	number("redir", e.shownID(redirect))
	number("resp", sh.Proto.Load())
	text("lib-name", libName)
	text("lib-ver", libVer)
	b[len(b)-1] = '\n'
	return b
}

// appendModernFields ends a line of CLIENT LIST with the fields of Redis 7.4 to 8.2. CLIENT INFO and ACL LOG never have
// them, because releases of go-redis that send CLIENT SETINFO still fail at a field there that they do not know.
func appendModernFields(o Client, b []byte) []byte {
	sh, socket := &o.Session.Shared, o.Conn.Socket()
	return fmt.Appendf(b, " watch=%d io-thread=0 tot-net-in=%d tot-net-out=%d tot-cmds=%d\n",
		len(sh.Watched()), socket.BytesIn, socket.BytesOut, sh.Commands.Load())
}

// appendProxyField adds to a whole line of CLIENT LIST the address that a proxy has stated for its client, if any.
func appendProxyField(o Client, line []byte) []byte {
	sh := &o.Session.Shared
	sh.Mu.Lock()
	defer sh.Mu.Unlock()
	if sh.ProxyFor.Addr == "" {
		return line
	}
	return fmt.Appendf(line[:len(line)-1], " proxy-says-client=%s\n", sh.ProxyFor.Addr)
}

func wholeSeconds(d time.Duration) int64 { return int64(max(d, 0) / time.Second) }

// flagLetters returns the flags field of CLIENT LIST. tracked holds the flags of CLIENT TRACKING.
func (e Env) flagLetters(o Client, tracked string) string {
	var b []byte
	sh := &o.Session.Shared
	for _, f := range []struct {
		set     bool
		letters string
	}{
		{sh.Replica.Load(), "S"}, {sh.Monitoring.Load(), "O"}, {o.Session.Subs.Any(), "P"},
		{sh.Multi.Load() >= 0, "x"}, {sh.Blocked.Load(), "b"}, {true, tracked},
		{e.watchBroken(o), "d"}, {sh.Closing.Load(), "c"}, {sh.ReadOnly.Load(), "r"},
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
func (e Env) watchBroken(o Client) bool {
	watches := o.Session.Shared.Watches.Load()
	return watches != nil && !e.Backend.WatchesHold(*watches)
}

// Line returns the caller's line of CLIENT LIST without its line break, for the ACL log.
func (e Env) Line(now time.Time) string {
	return strings.TrimSuffix(string(e.appendInfo(e.Client, nil, now)), "\n")
}
