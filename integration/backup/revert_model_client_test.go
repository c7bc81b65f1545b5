package backup

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/revertmodel"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// modelClient is the application of package revertmodel on a real node. It turns the model's deadlines into times.
// They pass in real time, because a node takes over ten seconds to believe DEBUG CLOCK-OFFSET.
type modelClient struct {
	t     *testing.T
	node  *testcluster.Node
	conn  *respclient.Conn
	dumps map[string]string

	grace     time.Duration // from the first use of a near deadline until it passes
	deadlines map[int]int64
	lapses    int
	logLength int
}

func newModelClient(t *testing.T, n *testcluster.Node) *modelClient {
	c := &modelClient{t: t, node: n, conn: talk.Dial(t, n.RespAddr), dumps: map[string]string{}}
	for _, text := range revertmodel.Notes {
		talk.MustDo(t, c.conn, "SET", "note", text)
		c.dumps["dump:"+text] = talk.MustDo(t, c.conn, "DUMP", "note").Str
	}
	return c
}

// play writes a history, and returns the ends of its window. If the machine stalls, so that a deadline passes before
// its lapse, it starts over with more time.
func (c *modelClient) play(s revertmodel.Scenario) (since, until string) {
	for c.grace = 100 * time.Millisecond; ; c.grace *= 2 {
		c.deadlines, c.lapses = map[int]int64{}, 0
		talk.MustDo(c.t, c.conn, "FLUSHALL")
		inTime := c.sendAll(s.Before)
		since = c.nextMilli()
		inTime = inTime && c.sendAll(s.Window)
		until = c.nextMilli()
		if inTime && c.sendAll(s.After) {
			return since, until
		}
	}
}

func (c *modelClient) sendAll(steps []revertmodel.Step) (inTime bool) {
	for _, step := range steps {
		if step.Form != revertmodel.Lapse {
			c.send(step)
			continue
		}
		c.lapses++
		if deadline, used := c.deadlines[c.lapses]; used {
			if c.now() >= deadline {
				return false
			}
			c.awaitAfter(deadline)
		}
	}
	return true
}

func (c *modelClient) now() int64 {
	parts := talk.MustDo(c.t, c.conn, "TIME").Strings()
	seconds, _ := strconv.ParseInt(parts[0], 10, 64)
	micros, _ := strconv.ParseInt(parts[1], 10, 64)
	return seconds*1000 + micros/1000
}

func (c *modelClient) awaitAfter(milli int64) {
	testcluster.AwaitWithin(c.t, testcluster.AwaitTimeout, "the clock moves on", func() bool { return c.now() > milli })
}

// nextMilli returns a time after all writes so far, and before all later ones.
func (c *modelClient) nextMilli() string {
	milli := c.now() + 1
	c.awaitAfter(milli)
	return archive.FormatTime(milli)
}

// realWord replaces the model's stand-ins.
func (c *modelClient) realWord(word string) string {
	if dump, ok := c.dumps[word]; ok {
		return dump
	}
	text, isDeadline := strings.CutPrefix(word, "@")
	if !isDeadline {
		return word
	}
	deadline, _ := strconv.Atoi(text)
	if _, used := c.deadlines[deadline]; !used {
		wait := c.grace
		if deadline >= revertmodel.Far {
			wait = time.Duration(deadline) * time.Hour
		}
		c.deadlines[deadline] = c.now() + wait.Milliseconds()
	}
	return strconv.FormatInt(c.deadlines[deadline], 10)
}

// runCalls is a script whose arguments are calls, each after the number of its words.
const runCalls = `local i = 1
while i <= #ARGV do
	redis.pcall(unpack(ARGV, i + 1, i + ARGV[i]))
	i = i + ARGV[i] + 1
end`

// send ignores error replies, such as that of RENAME for a missing key. The data are compared with the model later.
func (c *modelClient) send(step revertmodel.Step) {
	db := step.Calls[0].DB
	lines := [][]string{{"SELECT", strconv.Itoa(db)}}
	var calls [][]string
	for _, call := range step.Calls {
		if call.DB != db {
			db = call.DB
			calls = append(calls, []string{"SELECT", strconv.Itoa(db)})
		}
		var words []string
		for _, word := range call.Words {
			words = append(words, c.realWord(word))
		}
		calls = append(calls, words)
	}
	switch step.Form {
	case revertmodel.Transaction:
		lines = append(append(append(lines, []string{"MULTI"}), calls...), []string{"EXEC"})
	case revertmodel.Script:
		eval := []string{"EVAL", runCalls, "0"}
		for _, words := range calls {
			eval = append(append(eval, strconv.Itoa(len(words))), words...)
		}
		lines = append(lines, eval)
	default:
		lines = append(lines, calls...)
	}
	talk.Pipeline(c.t, c.conn, lines)
}

// readKeys is a script that returns the name, the expiry time and the contents of each key.
const readKeys = `local reads = {string = {'GET'}, hash = {'HGETALL'}, list = {'LRANGE', 0, -1}}
local all = {}
for i, key in ipairs(redis.call('KEYS', '*')) do
	local read = reads[redis.call('TYPE', key).ok] or {'TS.RANGE', '-', '+'}
	all[i] = {key, redis.call('PEXPIRETIME', key), redis.call(read[1], key, unpack(read, 2))}
end
return all`

func (c *modelClient) read() revertmodel.Data {
	data := revertmodel.Data{}
	for db := range revertmodel.Databases {
		talk.MustDo(c.t, c.conn, "SELECT", strconv.Itoa(db))
		for _, key := range talk.MustDo(c.t, c.conn, "EVAL_RO", readKeys, "0").Elems {
			data[revertmodel.Key{DB: db, Name: key.Elems[0].Str}] = revertmodel.Value{
				Text: strings.Join(key.Elems[2].Flat(), " "), Deadline: c.modelDeadline(key.Elems[1].Int),
			}
		}
	}
	return data
}

// modelDeadline returns a time that the application has never given as it is, which equals no deadline of the model.
func (c *modelClient) modelDeadline(expireAt int64) int {
	for deadline, at := range c.deadlines {
		if at == expireAt {
			return deadline
		}
	}
	return int(max(expireAt, 0))
}

// awaitOthersGone waits until all that a dead client has sent is applied or dropped.
func (c *modelClient) awaitOthersGone() {
	own := talk.MustDo(c.t, c.conn, "CLIENT", "ID").Int
	testcluster.AwaitWithin(c.t, testcluster.AwaitTimeout, "the command's connections are closed", func() bool {
		for line := range strings.Lines(talk.MustDo(c.t, c.conn, "CLIENT", "LIST").Str) {
			var id int64
			if _, err := fmt.Sscanf(line, "id=%d", &id); err == nil && id > own {
				return false
			}
		}
		return true
	})
	talk.MustDo(c.t, c.conn, "DEL", "nothing") // It follows in the log whatever is still on its way.
}

func (c *modelClient) skipLog() { c.logLength = len(c.node.Log()) }

// newLog returns what the node has logged since skipLog.
func (c *modelClient) newLog() string { return c.node.Log()[c.logLength:] }
