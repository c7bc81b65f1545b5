package compat

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// scriptPattern is one pattern of testdata/script_patterns.txt, which explains the parts.
type scriptPattern struct {
	name, script, first, last string
	function                  bool
}

func readScriptPatterns(t *testing.T) (patterns []scriptPattern) {
	t.Helper()
	file, err := os.ReadFile("testdata/script_patterns.txt")
	testenv.Must(t, err)
	for _, text := range strings.Split(string(file), "\n== ")[1:] {
		var p scriptPattern
		p.name, text, _ = strings.Cut(text, "\n")
		text, p.last, _ = strings.Cut(text, "-- last\n")
		text, p.first, _ = strings.Cut(text, "-- first\n")
		p.script, p.function = strings.CutPrefix(text, "-- function\n")
		patterns = append(patterns, p)
	}
	return patterns
}

// run returns the sorted replies of all clients, followed by that of the last script and the number of messages.
func (p scriptPattern) run(t *testing.T, addr, prefix string, clients []*respclient.Conn) (replies []string) {
	t.Helper()
	const rounds = 4
	keys := []string{"4", prefix + "a", prefix + "b", prefix + "c", prefix + "d"}
	channel, listener := keys[4], talk.Dial(t, addr)
	talk.MustDo(t, listener, "SUBSCRIBE", channel)
	talk.SendAll(t, clients[0], slices.Concat([]string{"EVAL", p.first}, keys))
	call := []string{"EVAL", p.script}
	if p.function {
		call = []string{"FCALL", "f"}
		talk.SendAll(t, clients[0], []string{"FUNCTION", "LOAD", "REPLACE",
			"#!lua name=l\nredis.register_function('f', function(KEYS, ARGV)\n" + p.script + "end)"})
	}
	for round := range rounds {
		for i, c := range clients {
			args := slices.Concat(call, keys, []string{strconv.Itoa(i), strconv.Itoa(round)})
			testenv.Must(t, c.SendRaw(respclient.AppendCommand(nil, args...)))
		}
		for _, c := range clients {
			v, err := c.Receive()
			testenv.Must(t, err)
			if v.IsError() && strings.HasPrefix(v.Str, "ERR") {
				t.Fatalf("%s at %s: %s", p.name, addr, v.Str)
			}
			replies = append(replies, replytest.Render(v))
		}
	}
	slices.Sort(replies)
	last := talk.MustDo(t, clients[0], slices.Concat([]string{"EVAL", p.last}, keys)...)
	talk.MustDo(t, clients[0], "PUBLISH", channel, "the end")
	for messages := 0; ; messages++ {
		v, err := listener.Receive()
		testenv.Must(t, err)
		if v.Elems[2].Str == "the end" {
			return append(replies, replytest.Render(last), fmt.Sprint(messages, " messages"))
		}
	}
}

// TestScriptPatterns runs scripts like those of popular libraries from 50 clients, on Redis, on a leader and through a
// follower that forwards, and compares the replies.
func TestScriptPatterns(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, DefaultTimeouts: true, Flags: []string{"--follower-writes", "forward"},
	})
	addrs := []string{oracle.StartRedis(t), c.Leader().RespAddr, c.Followers()[0].RespAddr}
	clients := make([][]*respclient.Conn, len(addrs))
	for i, addr := range addrs {
		for range 50 {
			clients[i] = append(clients[i], talk.Dial(t, addr))
		}
	}
	for n, p := range readScriptPatterns(t) {
		want := p.run(t, addrs[0], fmt.Sprint(n, ":"), clients[0])
		for i, where := range []string{"on the leader", "through a follower"} {
			if got := p.run(t, addrs[1+i], fmt.Sprint(where, n, ":"), clients[1+i]); !slices.Equal(got, want) {
				t.Errorf("%s, %s:\n got %.600s\nwant %.600s", p.name, where, tally(got), tally(want))
			}
		}
	}
	c.CheckDigests()
}

// tally shortens runs of equal replies.
func tally(replies []string) (text string) {
	for len(replies) > 0 {
		n := 1
		for n < len(replies) && replies[n] == replies[0] {
			n++
		}
		text, replies = text+fmt.Sprintf("%d x %s; ", n, replies[0]), replies[n:]
	}
	return text
}

// A script that goes through a follower counts the subscribers there and on the leader. Any node takes SCRIPT LOAD.
func TestScriptsAtFollowers(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	leader, follower := c.Leader(), c.Followers()[0]
	sha := follower.Do("SCRIPT", "LOAD", "return redis.call('publish', ARGV[1], 'm')").Str
	f := talk.Dial(t, follower.RespAddr)
	inExec := talk.Pipeline(t, f, [][]string{{"MULTI"}, {"SCRIPT", "LOAD", "return ("}, {"EXEC"}})[2]
	if len(inExec.Elems) != 1 || !strings.Contains(inExec.Elems[0].Str, "Error compiling") {
		t.Errorf("a malformed script: %s", replytest.Render(inExec))
	}
	for _, n := range []*testcluster.Node{leader, follower} {
		talk.MustDo(t, talk.Dial(t, n.RespAddr), "SUBSCRIBE", "news")
	}
	if got := leader.Do("EVALSHA", sha, "0", "news"); got.Int != 1 {
		t.Errorf("on the leader: %s", replytest.Render(got))
	}
	talk.SendAll(t, f, []string{"CONFIG", "SET", "follower-writes", "forward"})
	if got := talk.MustDo(t, f, "EVALSHA", sha, "0", "news"); got.Int != 2 {
		t.Errorf("through a follower: %s", replytest.Render(got))
	}
	talk.SendAll(t, talk.Dial(t, c.Followers()[1].RespAddr), []string{"SCRIPT", "FLUSH"})
	c.Await("the script is gone", func() bool { return leader.Do("SCRIPT", "EXISTS", sha).Elems[0].Int == 0 })
	c.CheckDigests()
}
