package resp_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

var monitorLine = regexp.MustCompile(`^(\d{10}\.\d{6}) \[(\d+) 127\.0\.0\.1:(\d+)\] (".*")$`)

// nextMonitorLine waits for a line of MONITOR, and returns its time, its client's port and the command.
func nextMonitorLine(t *testing.T, c *respclient.Conn) (at float64, port, call string) {
	t.Helper()
	v := receive(t, c)
	m := monitorLine.FindStringSubmatch(v.Str)
	if m == nil {
		t.Fatalf("%q", v.Str)
	}
	at, _ = strconv.ParseFloat(m[1], 64)
	return at, m[3], m[4]
}

// All monitors see every command of concurrent clients in the same order, which preserves each client's order.
func TestMonitorSeesAll(t *testing.T) {
	const clients, each = 6, 100
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		monitors := []*respclient.Conn{s.Dial(t), s.Dial(t)}
		for _, m := range monitors {
			expect(t, m, "OK", "MONITOR")
		}
		if f := fields(text(t, monitors[1], "CLIENT", "INFO")); f["flags"] != "O" {
			t.Errorf("%v", f)
		}
		for _, m := range monitors {
			nextMonitorLine(t, m) // the CLIENT INFO above
		}
		var all sync.WaitGroup
		want := map[string][]string{}
		for n := range clients {
			c := s.Dial(t)
			port := strings.Split(fields(text(t, c, "CLIENT", "INFO"))["addr"], ":")[1]
			want[port] = append(want[port], `"CLIENT" "INFO"`)
			for k := range each {
				args := []string{"SET", fmt.Sprint(n), fmt.Sprint(k)}
				if k%3 == 0 {
					args = []string{"GET", fmt.Sprint(n)}
				}
				want[port] = append(want[port], `"`+strings.Join(args, `" "`)+`"`)
			}
			calls := want[port][1:]
			all.Go(func() {
				for len(calls) > 0 {
					run := min(len(calls), 1+n)
					for _, call := range calls[:run] {
						_ = c.Send(strings.Fields(strings.ReplaceAll(call, `"`, ""))...)
					}
					for range run {
						if _, err := c.Receive(); err != nil {
							t.Error(err)
							return
						}
					}
					calls = calls[run:]
				}
			})
		}
		all.Wait()
		var first []string
		for i, m := range monitors {
			got, lines, last := map[string][]string{}, []string(nil), 0.0
			for range clients * (each + 1) {
				at, port, call := nextMonitorLine(t, m)
				if at < last {
					t.Fatalf("%f after %f", at, last)
				}
				last, got[port], lines = at, append(got[port], call), append(lines, port+call)
			}
			for port := range want {
				if !slices.Equal(got[port], want[port]) {
					t.Errorf("monitor %d: %q\nwant %q", i, got[port], want[port])
				}
			}
			if first == nil {
				first = lines
			}
			if !slices.Equal(lines, first) {
				t.Error("the monitors have seen different orders")
			}
		}
		expect(t, monitors[0], "RESET", "RESET")
		expect(t, monitors[0], "PONG", "PING")
		if f := fields(text(t, monitors[0], "CLIENT", "INFO")); f["flags"] != "N" {
			t.Errorf("%v", f)
		}
	})
}

// A monitor is closed if one command exceeds its limit, or if it does not read.
func TestMonitorLimits(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c := s.Dial(t)
		m := s.Dial(t)
		expect(t, m, "OK", "MONITOR")
		text(t, c, "SET", "k", strings.Repeat("v", 256<<10))
		expectClosed(t, m)
		m = respclient.NewConn(dialSmall(t, s, nil))
		expect(t, m, "OK", "MONITOR")
		id := text(t, m, "CLIENT", "ID")
		testenv.Eventually(t, "it is cut off", func() bool {
			text(t, c, "SET", "k", strings.Repeat("v", 32<<10))
			return text(t, c, "CLIENT", "LIST", "ID", id) == ""
		})
		expect(t, c, "OK", "SET", "k", "v")
	}, "client-output-buffer-limit pubsub 128kb 0 0")
}

// A script's calls are reported after it has ended, by when it has reused the memory of their arguments.
func TestMonitorSeesEachCallOfAScript(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		monitor := s.Dial(t)
		expect(t, monitor, "OK", "MONITOR")
		expect(t, s.Dial(t), "done", "EVAL", `redis.call("set", "a", "") redis.call("set", "b", 2) return "done"`, "0")
		var calls []string
		for len(calls) < 2 {
			if _, call, ok := strings.Cut(receive(t, monitor).Str, " lua] "); ok {
				calls = append(calls, call)
			}
		}
		if want := []string{`"set" "a" ""`, `"set" "b" "2"`}; !slices.Equal(calls, want) {
			t.Errorf("got %q, want %q", calls, want)
		}
	})
}
