package resp_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// A long value waits in the output buffer without a copy. Its reader gets what it was at the time of the GET.
func TestQueuedValuesSurviveChangesOfTheirKey(t *testing.T) {
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		admin := s.Dial(t)
		for _, size := range []int{40_000, 300_000, 1_000_000, 3_000_000} {
			value := strings.Repeat("0123456789", size/10)
			text(t, admin, "SET", "k", value)
			nc := dial()
			testenv.Must(t, nc.SetDeadline(time.Now().Add(testTimeout)))
			_, err := io.WriteString(nc, "GET k\r\nECHO end\r\n")
			testenv.Must(t, err)
			want := fmt.Sprintf("$%d\r\n%s\r\n$3\r\nend\r\n", size, value)
			got := make([]byte, len(want))
			_, err = io.ReadFull(nc, got[:1])
			testenv.Must(t, err)
			text(t, admin, "SETRANGE", "k", strconv.Itoa(size-3), "new")
			text(t, admin, "SET", "k", strings.Repeat("x", size))
			text(t, admin, "GET", "k")
			if _, err = io.ReadFull(nc, got[1:]); err != nil || string(got) != want {
				t.Errorf("%d bytes: the reply differs, %v", size, err)
			}
			_ = nc.Close()
		}
	})
}

// A client that sends more than the sockets hold before it reads gets every reply in order, and the memory is released.
func TestPipelineSentBeforeItIsRead(t *testing.T) {
	calls, value := testenv.Size(300, 15_000), strings.Repeat("v", testenv.Size(8000, 1000))
	bulk := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		admin := s.Dial(t)
		text(t, admin, "SET", "k", value)
		before := heap()
		for name, p := range map[string]struct {
			first, each, last string // commands
			replies           func(i int) string
			end               string
		}{
			"reads":  {each: "GET k", replies: func(int) string { return bulk }},
			"writes": {each: "INCR " + t.Name(), replies: func(i int) string { return fmt.Sprintf(":%d\r\n", i+1) }},
			"both":   {each: "GETSET k " + value, replies: func(int) string { return bulk }},
			"transaction": {
				"MULTI", "GET k", "EXEC", func(int) string { return "+QUEUED\r\n" },
				fmt.Sprintf("*%d\r\n", calls) + strings.Repeat(bulk, calls),
			},
			"script": {each: "EVAL return{1,redis.call('get','k')} 0", replies: func(int) string { return "*2\r\n:1\r\n" + bulk }},
		} {
			nc := dial()
			_ = nc.SetDeadline(time.Now().Add(4 * testTimeout))
			write(t, nc, encode(p.first)+strings.Repeat(encode(p.each), calls)+encode(p.last, "QUIT"))
			want := &bytes.Buffer{}
			if p.first != "" {
				want.WriteString("+OK\r\n")
			}
			for i := range calls {
				want.WriteString(p.replies(i))
			}
			want.WriteString(p.end + "+OK\r\n")
			if got, err := io.ReadAll(nc); !bytes.Equal(got, want.Bytes()) {
				t.Fatalf("%s: %d bytes of replies, want %d: %v", name, len(got), want.Len(), err)
			}
			_ = nc.Close()
		}
		awaitClients(t, admin, 1)
		testenv.Eventually(t, "the memory is released", func() bool { return heap()-before < int64(calls*len(value)/2) })
	})
}

// Each limit closes a client that never reads, logs that once, and releases its memory. Other clients are unaffected.
func TestClientThatNeverReads(t *testing.T) {
	const outputLimit, clientsLimit = "passed client-output-buffer-limit", "passed maxmemory-clients"
	mb := testenv.Size(4, 8)
	key := strings.Repeat("k", testenv.Size(4000, 1)) // A long key fills the input buffers with few commands.
	for _, c := range []struct{ setting, line, counter string }{
		{fmt.Sprintf("client-output-buffer-limit normal %dmb 0 0", mb), outputLimit, outputLimitCounter},
		{"client-output-buffer-limit normal 0 1mb " + testenv.Size("0", "1"), outputLimit, outputLimitCounter},
		{fmt.Sprintf("maxmemory-clients %dmb", mb), clientsLimit, "evicted_clients"},
		{fmt.Sprintf("maxmemory 100mb\nmaxmemory-clients %d%%", mb), clientsLimit, "evicted_clients"},
	} {
		t.Run(c.setting, func(t *testing.T) {
			inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, log *testenv.Output) {
				admin, stuck := s.Dial(t), dial()
				text(t, admin, "SET", key, strings.Repeat("v", 64<<10))
				before := heap()
				var ended atomic.Bool
				go func() {
					defer ended.Store(true)
					get := respclient.AppendCommand(nil, "GET", key)
					for err := error(nil); err == nil; {
						_, err = stuck.Write(get)
					}
				}()
				testenv.Eventually(t, "the client is closed", func() bool {
					expect(t, admin, "PONG", "PING")
					return ended.Load()
				})
				awaitClients(t, admin, 1)
				if n := strings.Count(log.String(), c.line); n != 1 {
					t.Errorf("%d lines of it in the log: %s", n, log)
				}
				awaitInfo(t, admin, c.counter+":1")
				testenv.Eventually(t, "the memory is released", func() bool { return heap()-before < int64(mb)<<19 })
			}, strings.Split(c.setting, "\n")...)
		})
	}
}

// Clients that request much and read slowly cost little memory, and get all their replies.
func TestBackpressure(t *testing.T) {
	clients, calls := testenv.Size(2, 5), testenv.Size(32, 100)
	value := strings.Repeat("v", testenv.Size(256<<10, 1<<20))
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		admin := s.Dial(t)
		text(t, admin, "SET", "k", value)
		before := heap()
		var all []net.Conn
		for range clients {
			nc := dial()
			write(t, nc, bytes.Repeat(respclient.AppendCommand(nil, "GET", "k"), calls))
			all = append(all, nc)
		}
		testenv.Eventually(t, "they are waited for", func() bool {
			return strings.Count(text(t, admin, "CLIENT", "LIST"), " events=w ") == clients
		})
		if grown := heap() - before; grown > int64(clients)*5<<20 {
			t.Errorf("they take %d bytes", grown)
		}
		want := []byte(fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
		got := make([]byte, len(want))
		for _, nc := range all {
			_ = nc.SetReadDeadline(time.Now().Add(testTimeout))
			for i := range calls {
				if _, err := io.ReadFull(nc, got); err != nil || !bytes.Equal(got, want) {
					t.Fatalf("reply %d: %v", i, err)
				}
			}
		}
	})
}

// A client that half-closes after its pipeline gets all replies.
func TestHalfClosed(t *testing.T) {
	calls := testenv.Size(2000, 15_000)
	value := strings.Repeat("v", 1000)
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		text(t, s.Dial(t), "SET", "k", value)
		nc := dial()
		_ = nc.SetDeadline(time.Now().Add(testTimeout))
		write(t, nc, bytes.Repeat(respclient.AppendCommand(nil, "GET", "k"), calls))
		testenv.Must(t, nc.(interface{ CloseWrite() error }).CloseWrite())
		if got, err := io.ReadAll(nc); len(got) != calls*(len(value)+9) {
			t.Errorf("%d bytes: %v", len(got), err)
		}
	})
}

// After the reply to QUIT the connection is not listed, even if the client keeps its end open.
func TestQuitEndsAtOnce(t *testing.T) {
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		admin := s.Dial(t)
		nc := dial()
		_ = nc.SetDeadline(time.Now().Add(testTimeout))
		write(t, nc, "QUIT\r\n")
		reply := make([]byte, 5)
		if _, err := io.ReadFull(nc, reply); err != nil || string(reply) != "+OK\r\n" {
			t.Fatalf("%q %v", reply, err)
		}
		if list := text(t, admin, "CLIENT", "LIST"); strings.Count(list, "\n") != 1 {
			t.Errorf("%s", list)
		}
		if n, err := nc.Read(reply); n > 0 || err != io.EOF {
			t.Errorf("%d %v", n, err)
		}
	})
}

// Replies to the commands before a paused one are sent during the pause.
func TestAnsweredAheadOfAPause(t *testing.T) {
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		admin := s.Dial(t)
		for held, reply := range map[string]string{
			"SET a 2": "+OK\r\n", "GET a": "$1\r\n1\r\n", "EVAL return{redis.call('get','a')} 0": "*1\r\n$1\r\n1\r\n", "MULTI\nGET a\nEXEC": "*1\r\n$1\r\n1\r\n",
		} {
			nc := dial()
			_ = nc.SetDeadline(time.Now().Add(testTimeout))
			write(t, nc, encode(strings.Split("SET a 1\nGET a\nCLIENT PAUSE 600000\n"+held, "\n")...))
			want := "+OK\r\n$1\r\n1\r\n+OK\r\n"
			if strings.HasPrefix(held, "MULTI") {
				want += "+OK\r\n+QUEUED\r\n"
			}
			for _, want := range []string{want, reply} {
				got := make([]byte, len(want))
				if _, err := io.ReadFull(nc, got); err != nil || string(got) != want {
					t.Fatalf("%s: %q %v", held, got, err)
				}
				expect(t, admin, "OK", "CLIENT", "UNPAUSE")
			}
		}
	})
}

// Eviction spares smaller clients and those with NO-EVICT.
func TestTheLargestClientIsEvicted(t *testing.T) {
	s := resptest.Start(t)
	admin := s.Dial(t)
	size := testenv.Size(128<<10, 1<<20)
	text(t, admin, "SET", "k", strings.Repeat("v", size))
	for _, c := range []struct {
		name  string
		times int
		keep  string
	}{{"small", 7, "off"}, {"large", 15, "off"}, {"kept", 31, "on"}} {
		write(t, dialSmall(t, s, nil),
			encode("CLIENT SETNAME "+c.name, "CLIENT NO-EVICT "+c.keep, "MGET"+strings.Repeat(" k", c.times)))
	}
	memory := func() map[string]int {
		sizes := map[string]int{}
		for line := range strings.SplitSeq(strings.TrimSpace(text(t, admin, "CLIENT", "LIST")), "\n") {
			f := fields(line)
			sizes[f["name"]], _ = strconv.Atoi(f["tot-mem"])
		}
		return sizes
	}
	testenv.Eventually(t, "their replies are queued", func() bool {
		return strings.Count(text(t, admin, "CLIENT", "LIST"), " events=w ") == 3
	})
	m := memory()
	expect(t, admin, "OK", "CONFIG", "SET", "maxmemory-clients", strconv.Itoa(m["small"]+m["kept"]+4*size))
	testenv.Eventually(t, "the largest is gone", func() bool { return memory()["large"] == 0 })
	if m := memory(); m["small"] == 0 || m["kept"] == 0 {
		t.Errorf("%v", m)
	}
}
