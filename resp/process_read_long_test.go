package resp_test

import (
	"io"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

const longListLen = 20_000

func pushLongList(t *testing.T, s *resptest.Server) {
	args := append([]string{"RPUSH", "list"}, strings.Fields(strings.Repeat("1 ", longListLen))...)
	expect(t, s.Dial(t), strconv.Itoa(longListLen), args...)
}

func TestLongReadsBetweenWritesSeeTheirPlaceInThePipeline(t *testing.T) {
	bothways.Run(t, testLongReadsBetweenWritesSeeTheirPlaceInThePipeline)
}

func testLongReadsBetweenWritesSeeTheirPlaceInThePipeline(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		pushLongList(t, s)
		c := respclient.NewConn(dialEitherWay(t, s))
		expect(t, c, "3000000", "SETRANGE", "blob", "2999999", "x")
		before := s.Backend.Entries()
		sendRaw(t, c, encode("RPUSH list 2", "LRANGE list 0 -1", "RPUSH list 3", "LLEN list",
			"LRANGE list 0 -1", "DEL list"))
		for i, want := range []int{1, 1, 2, 2, 2} {
			if v := receive(t, c); max(int(v.Int), len(v.Elems)) != longListLen+want {
				t.Errorf("reply %d: %d, %d elements", i, v.Int, len(v.Elems))
			}
		}
		if v := receive(t, c); v.Int != 1 || s.Backend.Entries() != before+1 {
			t.Errorf("DEL: %v, after %d entries", v, s.Backend.Entries()-before)
		}
		sendRaw(t, c, encode("APPEND blob y", "GET blob", "SETRANGE blob 2999999 z")) // This stays in the event loop.
		if _, v := receive(t, c), receive(t, c); !strings.HasSuffix(v.Str, "xy") || receive(t, c).Int != 3000001 {
			t.Errorf("GET gave %d bytes", len(v.Str))
		}
	})
}

func TestSortWithoutStoreIsARead(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	expect(t, c, "2", "RPUSH", "l", "2", "1")
	expect(t, c, "1", "GEOADD", "g", "1", "1", "m")
	script := text(t, c, "SCRIPT", "LOAD", "return redis.call('sort', 'l')")
	before := s.Backend.Entries()
	for _, line := range []string{
		"SORT l", "GEORADIUS g 1 1 5 km", "GEORADIUSBYMEMBER g m 5 km", "EVALSHA " + script + " 0",
	} {
		if got := elems(t, c, strings.Fields(line)...); len(got) == 0 || s.Backend.Entries() != before {
			t.Errorf("%s: %v, with %d entries", line, got, s.Backend.Entries()-before)
		}
	}
	expect(t, c, "2", "SORT", "l", "StOrE", "to")
	if s.Backend.Entries() != before+1 {
		t.Error("SORT with STORE was not logged")
	}
}

// More clients than there are copies all get their replies, once.
func TestLongReadsTakeTurns(t *testing.T) {
	s := resptest.Start(t)
	s.SetTimeouts(time.Hour)
	pushLongList(t, s)
	const script = "local n = 0 for i = 1, 3e6 do n = n + 1 end return #redis.call('lrange', 'list', 0, -1)"
	var all sync.WaitGroup
	for range 6 {
		c := s.Dial(t)
		c.Timeout = 2 * time.Minute // The last one waits for all scripts, which take seconds under the race detector.
		all.Go(func() {
			v, err := c.Do("EVAL_RO", script, "0")
			if err != nil || v.Int != longListLen {
				t.Errorf("%v, %v", v, err)
			}
		})
	}
	all.Wait()
}

func TestWritesPassARunningScript(t *testing.T) {
	s := resptest.Start(t, "busy-reply-threshold 600000")
	s.SetTimeouts(time.Hour)
	reader, writer := s.Dial(t), s.Dial(t)
	send(t, reader, "EVAL_RO", "while true do end", "0")
	testenv.Eventually(t, "the script runs", s.ScriptRunning)
	expect(t, writer, "OK", "SET", "k", "v")
	expect(t, writer, "v", "GET", "k")
	expect(t, writer, "OK", "CONFIG", "SET", "busy-reply-threshold", "1")
	testenv.Eventually(t, "SCRIPT KILL works", func() bool { return text(t, writer, "SCRIPT", "KILL") == "OK" })
	testenv.Contains(t, receive(t, reader).Str, "killed by user")
}

// endlessSearch loads documents, and returns a search that takes minutes for them and one that is just large.
func endlessSearch(t *testing.T, s *resptest.Server) (endless, large []string) {
	s.SetTimeouts(time.Hour)
	c := s.Dial(t)
	expect(t, c, "OK", "FT.CREATE", "i", "SCHEMA", "n", "NUMERIC")
	expect(t, c, "1", "EVAL", "for i = 1, 3000 do redis.call('HSET', i, 'n', i) end return 1", "0")
	search := func(conditions int) []string {
		return []string{"FT.SEARCH", "i", strings.Repeat("-@n:[0 0] ", conditions), "LIMIT", "0", "0"}
	}
	return search(30_000), search(1000)
}

func TestLongSearchGivesWayAndEndsWithItsClient(t *testing.T) {
	bothways.Run(t, testLongSearchGivesWayAndEndsWithItsClient)
}

func testLongSearchGivesWayAndEndsWithItsClient(t *testing.T) {
	s := resptest.Start(t)
	endless, large := endlessSearch(t, s)
	seats := max(runtime.GOMAXPROCS(0)/2, 1)
	dial := func(args ...string) bothways.Conn {
		nc := dialEitherWay(t, s)
		write(t, nc, respclient.AppendCommand(nil, args...))
		return nc
	}
	var leaving []bothways.Conn
	for range seats {
		leaving = append(leaving, dial(endless...))
	}
	testenv.Eventually(t, "the searches are large", func() bool { return s.LargeReads() == seats })
	c := s.Dial(t)
	send(t, c, append(endless, "TIMEOUT", "1")...)
	testenv.Contains(t, receive(t, c).Str, "Timeout")
	halfClosed := dial(large...)
	testenv.Must(t, halfClosed.CloseWrite())
	send(t, c, large...)
	if v := receive(t, c); len(v.Elems) != 1 || v.Elems[0].Int != 3000 {
		t.Errorf("a shorter search: %v", v)
	}
	for _, nc := range leaving {
		bothways.Reset(nc)
	}
	if reply, _ := io.ReadAll(halfClosed); string(reply) != "*1\r\n:3000\r\n" {
		t.Errorf("a client that has only half-closed gets %q", reply)
	}
	testenv.Eventually(t, "the searches end", func() bool { return s.LargeReads() == 0 })
}
