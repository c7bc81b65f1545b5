package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// monitoredSteps are the commands of the clients a and b and of the monitoring client m.
var monitoredSteps = []string{
	"m MONITOR", "m MONITOR", "m GET x", "m SET x 1", "m PUBLISH a b", "m WATCH a", "m GET", "m NOSUCH", "m EXEC", "m PING",
	"a SELECT 3", "a MULTI", "a SET k 1", "a PING", "a SELECT 4", "a CONFIG GET port", "a GET k", "a EXEC", "a SELECT 3",
	"a AUTH foo", "a AUTH default foo", "a HELLO 2 AUTH default x", "a HELLO 3 SETNAME x", "a CLIENT ID", "a CLIENT LIST",
	"b SELECT 3", "b BLPOP l 0", "a RPUSH l x", "a LPOP", "a INCR k", "a NOSUCH x", "a SPUBLISH c m", `a PUBLISH a "x\n\r\t\a\b\"\\ ~\x7f\x01\xff"`, "a DEBUG SLEEP 0",
	"a WATCH k", "b SET k 2", "a MULTI", "a GET k", "a EXEC", "a UNWATCH", "a DISCARD", "a MULTI", "a DISCARD", "a MULTI", "a NOSUCH", "a EXEC",
	`a EVAL "redis.call('SET', KEYS[1], 'a b') redis.call('SELECT', 4) return redis.pcall('GET', KEYS[1])" 1 k`, "a GET k",
	`a EVAL_RO "return redis.call('GET', KEYS[1])" 1 k`, `a EVAL "redis.pcall('NOSUCH') redis.pcall('GET') return 1" 0`,
	"a OBJECT ENCODING k", "a XREAD BLOCK 1 STREAMS s $", "a WAIT 0 1", "a SUBSCRIBE x", "a UNSUBSCRIBE x", "a RESET",
	"m MULTI", "m GET x", "m EXEC", "m MULTI", "m MONITOR", "m EXEC", "m HELLO 3", "m CLIENT TRACKINGINFO", "m RESET",
	"a ECHO missed", "m MONITOR", "m SUBSCRIBE x", "m RESET", "m MONITOR", "b QUIT", "a ECHO end",
}

var monitorNoise = regexp.MustCompile(`^\d{10}\.\d{6} |127\.0\.0\.1:\d+`)

// monitoredBy runs the steps and returns the lines that m receives.
func monitoredBy(t *testing.T, addr string) (lines []string) {
	t.Helper()
	conns := map[string]*respclient.Conn{}
	for _, name := range []string{"m", "a", "b"} {
		conns[name] = talk.Dial(t, addr)
	}
	line := func(v respclient.Value) bool {
		if v.Kind != respclient.Simple || !monitorNoise.MatchString(v.Str) {
			return false
		}
		if text := monitorNoise.ReplaceAllString(v.Str, ""); !strings.Contains(text, `"INFO"`) { // skip the polling
			lines = append(lines, text)
		}
		return true
	}
	next := func(c *respclient.Conn) respclient.Value {
		for {
			v, err := c.Receive()
			if err != nil {
				t.Fatalf("%v, after %q", err, lines)
			}
			if !line(v) {
				return v
			}
		}
	}
	awaited := false
	for i, step := range monitoredSteps {
		name, what, _ := strings.Cut(step, " ")
		var args []string
		words, err := splitargs.Split([]byte(what))
		if err != nil {
			t.Fatal(step, err)
		}
		for _, w := range words {
			args = append(args, string(w))
		}
		testenv.Must(t, conns[name].Send(args...))
		switch {
		case i == 1, args[0] == "BLPOP": // no reply, or a later one
			awaited = awaited || i != 1
			if awaited {
				talk.AwaitBlocked(t, addr)
			}
			continue
		case awaited && name == "a":
			next(conns["b"])
			awaited = false
		}
		if v := next(conns[name]); name == "m" && args[0] != "HELLO" {
			lines = append(lines, "- "+replytest.Render(v))
		}
	}
	for last := ""; !strings.HasSuffix(last, `"end"`); last = lines[len(lines)-1] {
		v, err := conns["m"].Receive()
		if err != nil || !line(v) {
			t.Fatalf("%v %v, after %q", v, err, lines)
		}
	}
	return lines
}

// TestMonitor compares the output of MONITOR with Redis.
func TestMonitor(t *testing.T) {
	t.Parallel()
	want, got := monitoredBy(t, oracle.StartRedis(t)), monitoredBy(t, testnode.Start(t))
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nRedis:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
