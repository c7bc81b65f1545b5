package resp_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// routedServer has a standalone port, and no shards until split is called.
type routedServer struct {
	*twoShards
	dial func() *respclient.Conn
}

func startRouted(t *testing.T, lines ...string) routedServer {
	s := routedServer{twoShards: &twoShards{t: t, backend: new(shardBackend)}}
	s.Server, s.dial = startStandaloneWith(t, func(b resp.Backend) resp.Backend {
		s.backend.Backend = b.(*resptest.Backend)
		return s.backend
	}, lines...)
	return s
}

func (s routedServer) connect(mode string) (l *linkConn, seal string) {
	c := s.dial()
	var hello link.Hello
	testenv.Must(s.t, json.Unmarshal([]byte(text(s.t, c, "REDOUBT", "LINK", "HELLO")), &hello))
	expect(s.t, c, "OK", "REDOUBT", "LINK", "ROUTES", mode)
	return openLink(s.t, c), hello.Seal
}

func owning(set string) string { return fmt.Sprint("REDOUBT LINK OWNING ", link.Digest(set), " ") }

// The slot of b leaves after the server's checks, and that of c stays.
func TestSlotLeavesUnderALink(t *testing.T) {
	for _, tc := range []struct {
		n                       int
		commands, want, settled string
	}{
		{3, "INCR c, INCR b, INCR c", "1 -ELSEWHERE -SKIPPED", "[1]"},
		{2, "GET b, INCR c", "-ELSEWHERE -SKIPPED", "[]"},
		{1, "GET b", "-ELSEWHERE", "[]"},
		{2, "MULTI, INCR b, EXEC, INCR c", "OK QUEUED -ELSEWHERE -SKIPPED", "[]"},
		{2, "BLPOP b 0, INCR c", "-ELSEWHERE -SKIPPED", "[]"},
		{1, "EVAL return(redis.call('incr','b')) 1 b", "-ELSEWHERE", "[]"},
		{1, owning("0-8191") + "FLUSHALL, GET k", "-ELSEWHERE v", "[]"},
		{1, owning("0-8191") + "DBSIZE", "-ELSEWHERE", "[]"},
	} {
		s := startRouted(t)
		l, _ := s.connect("sharded")
		s.split()
		s.backend.overtake.Store(new(func() { s.complete(s.release(slots.Range(slotB, slotB))) }))
		l.expect(tc.n, tc.commands, tc.want)
		l.expectSettled(l.Conn, tc.settled)
	}
}

func TestFirstShardComesUnderACommandOfSeveralSlots(t *testing.T) {
	for _, line := range []string{"MSET b 1 c 1", "MGET b c"} {
		s := startRouted(t)
		l, _ := s.connect("plain")
		s.backend.overtake.Store(new(s.split))
		l.expect(1, line, "-ELSEWHERE")
		l.expectSettled(l.Conn, "[]")
	}
}

func TestWaitsAndWatchesOfAMovedSlot(t *testing.T) {
	s := startRouted(t)
	s.split()
	popper, popperSeal := s.connect("sharded")
	reader, readerSeal := s.connect("sharded")
	l, seal := s.connect("sharded")
	popper.begin(1, "BLPOP b 0")
	sendRaw(t, reader.Conn, encode("XREAD BLOCK 0 STREAMS {b}s $"))
	testenv.Eventually(t, "both wait", func() bool { return strings.Contains(text(t, l.Conn, "INFO"), "blocked_clients:2") })
	expect(t, l.Conn, "OK", "WATCH", "b")
	s.backend.overtake.Store(new(func() { s.release(slots.Range(slotB, slotB)) }))
	l.expect(1, "MULTI, INCR b, EXEC", "OK QUEUED nil")
	sendRaw(t, l.Conn, encode("WATCH b"))
	for c, seal := range map[*linkConn]string{popper: popperSeal, reader: readerSeal, l: seal} {
		if got := receive(t, c.Conn).Str; got != link.ErrElsewhere+seal {
			t.Errorf("got %q", got)
		}
	}
	popper.expectSettled(l.Conn, "[]")
}

func TestRehearsalEqualsShards(t *testing.T) {
	sharded := startRouted(t)
	sharded.split()
	for _, s := range []routedServer{sharded, startRouted(t, "cluster-enforce-slots yes")} {
		l, _ := s.connect("sharded")
		for _, tc := range [][2]string{
			{"MSET b 1 c 2", "-CROSSSLOT"},
			{"MULTI, INCR b, INCR c, EXEC", "OK QUEUED QUEUED -CROSSSLOT"},
			{"WATCH b, MULTI, INCR c, EXEC", "OK OK QUEUED -CROSSSLOT"},
			{"MULTI, INCR b, FLUSHDB, EXEC", "OK QUEUED -ERR -EXECABORT"},
			{"EVAL redis.call('incr','b')pcall(redis.pcall,'get','c') 1 b, GET b", "-CROSSSLOT nil"},
			{"EVAL return(redis.call('get','b')) 0", "-CROSSSLOT"},
			{"EVAL return(redis.call('keys','*')) 1 b", "-CROSSSLOT"},
			{"EVAL return(redis.call('incr','{b}n')) 1 b", "1"},
			{"EVAL return(1) 0", "1"},
			{"SWAPDB 0 1", "-ERR"},
			{"SORT b BY w*", "-ERR"},
			{"SORT b BY w* STORE {b}s", "-ERR"},
			{owning("5") + "DBSIZE", "-ELSEWHERE"},
		} {
			l.expect(1, tc[0], tc[1])
		}
		stale, _ := s.connect("plain")
		stale.expect(1, "FLUSHALL, KEYS *, SELECT 0", "-ELSEWHERE -ELSEWHERE OK")
		stale.expect(1, "MGET b c, REDOUBT LINK ROUTES plain splits, MGET b c", "-CROSSSLOT OK -ELSEWHERE")
	}
	l, _ := startRouted(t).connect("plain")
	l.expect(2, "MSET b 1 c 2, EVAL return(redis.call('incr','c')) 0", "OK 3")
}

func TestRemovedShardSettles(t *testing.T) {
	s := startRouted(t)
	s.split()
	l, _ := s.connect("sharded")
	l.expect(2, owning("0-8191")+"FLUSHALL, INCR b", "OK 1")
	s.complete(s.release(slots.Range(0, 8191)))
	s.here(slots.Step{Op: slots.OpSweep})
	late, _ := s.connect("sharded")
	s.backend.overtake.Store(new(func() { s.here(slots.Step{Op: slots.OpLeave}) }))
	late.expect(1, "PUBLISH c m", "-ELSEWHERE")
	l.expectSettled(late.Conn, "[OK 1]")
	var table link.Table
	testenv.Must(t, json.Unmarshal([]byte(text(t, l.Conn, "REDOUBT", "LINK", "SHARDS")), &table))
	if !table.Removed || !reflect.DeepEqual(table.Gone, []string{"test"}) || table.Shards[0].Slots != "0-16383" {
		t.Errorf("the table is %+v", table)
	}
}

func TestEventGathererGetsNoMessages(t *testing.T) {
	s := startRouted(t, "notify-keyspace-events E$")
	s.split()
	gatherer, _ := s.connect("events")
	must(gatherer.Do("PSUBSCRIBE", "*"))
	l, _ := s.connect("sharded")
	l.expect(2, "PUBLISH c m, SET b 1", "1 OK")
	if got := brief(receive(t, gatherer.Conn)); got != "[pmessage * __keyevent@0__:set b]" {
		t.Error(got)
	}
}
