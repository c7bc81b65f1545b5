package resp_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// subscribeToNews returns a function that lists the messages of the channel and the shard channel "news" since its last
// call.
func subscribeToNews(t *testing.T, s *resptest.Server) (heard func() string) {
	listener, publisher := s.Dial(t), s.Dial(t)
	elems(t, listener, "SUBSCRIBE", "news")
	elems(t, listener, "SSUBSCRIBE", "news")
	return func() string {
		t.Helper()
		expect(t, publisher, "1", "PUBLISH", "news", "end")
		var messages []string
		for {
			message := receive(t, listener).Elems[2].Str
			if message == "end" {
				return strings.Join(messages, " ")
			}
			messages = append(messages, message)
		}
	}
}

func expectPrefix(t *testing.T, c *respclient.Conn, want string, args ...string) {
	t.Helper()
	if got := text(t, c, args...); !strings.HasPrefix(got, want) {
		t.Errorf("%q: %s, want %s", args, got, want)
	}
}

// The replies are those of a Redis 8.8 replica.
func TestFollowerLetsScriptsPublish(t *testing.T) {
	const (
		publish   = "redis.call('publish', 'news', 'a') "
		returns   = "return " + publish
		readOnly  = "-" + command.ErrReadOnly
		forbidden = "-ERR Write commands are not allowed from read-only scripts."
	)
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c := s.Dial(t)
		sha := text(t, c, "SCRIPT", "LOAD", returns)
		expect(t, c, "l", "FUNCTION", "LOAD", "#!lua name=l\nlocal function f() "+returns+" end\n"+
			"redis.register_function('plain', f)\n"+
			"redis.register_function{function_name='reads', callback=f, flags={'no-writes'}}")
		expect(t, c, "0", "EVAL", returns, "0") // The node now knows that it needs the log.
		s.Backend.Follow(true)
		heard := subscribeToNews(t, s)
		for _, step := range []struct{ command, script, reply, messages string }{
			{"EVAL", returns, "1", "a"},
			{"EVALSHA", sha, "1", "a"},
			{"EVAL", publish + "return redis.call('spublish', 'news', 'b')", "1", "a b"},
			{"EVAL", publish + "redis.call('info', 'server') return 7", "7", "a"}, // INFO makes it start again.
			{"EVAL", publish + "error('x')", "-ERR user_script:1: x", "a"},
			{"EVAL", publish + "redis.pcall('set', 'k', 'v') return 7", "7", "a"},
			// Redis delivers these two, but only to the clients of the replica.
			{"EVAL", publish + "redis.call('set', 'k', 'v')", readOnly, ""},
			{"EVAL", publish + "return redis.pcall('set', 'k', 'v')", readOnly, ""},
			{"EVAL_RO", returns, forbidden, ""},
			{"EVALSHA_RO", sha, forbidden, ""},
			{"EVAL", "#!lua flags=no-writes\n" + returns, forbidden, ""},
			{"EVAL", "#!lua\n" + returns, readOnly, ""},
			{"FCALL", "plain", readOnly, ""},
			{"FCALL_RO", "plain", readOnly, ""},
			{"FCALL", "reads", forbidden, ""},
			{"FCALL_RO", "reads", forbidden, ""},
		} {
			expectPrefix(t, c, step.reply, step.command, step.script, "0")
			if got := heard(); got != step.messages {
				t.Errorf("%s %q has published %q, want %q", step.command, step.script, got, step.messages)
			}
		}
		expect(t, c, "0", "EXISTS", "k")
	})
}

func TestFollowerKeepsTheOrderOfMessagesInATransaction(t *testing.T) {
	const publish = "return redis.call('publish', 'news', ARGV[1])"
	s := resptest.Start(t)
	c := s.Dial(t)
	s.Backend.Follow(true)
	heard := subscribeToNews(t, s)
	expect(t, c, "OK", "MULTI")
	for _, args := range [][]string{
		{"PUBLISH", "news", "a"},
		{"PING"},
		{"EVAL", publish, "0", "b"},
		{"EVAL", "redis.call('publish', 'news', 'refused') redis.call('set', 'k', 'v')", "0"},
		{"SPUBLISH", "news", "c"},
		{"EVAL", publish, "0", "d"},
	} {
		expect(t, c, "QUEUED", args...)
	}
	var replies []string
	for _, reply := range elems(t, c, "EXEC") {
		word, _, _ := strings.Cut(reply.Text(), " ")
		replies = append(replies, word)
	}
	if got := strings.Join(replies, " "); got != "1 PONG 1 READONLY 1 1" {
		t.Errorf("EXEC: %s", got)
	}
	if got := heard(); got != "a b c d" {
		t.Errorf("the messages are %q", got)
	}
}

func TestMessagesOfAScriptFitIntoOneEntry(t *testing.T) {
	s := resptest.Start(t)
	s.Backend.Follow(true)
	const flood = "local m = string.rep('x', 100000) while true do redis.call('publish', 'c', m) end"
	testenv.Contains(t, text(t, s.Dial(t), "EVAL", flood, "0"), "raft-max-entry-bytes")
}
