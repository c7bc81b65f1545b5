package dataset

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// SourceLoad writes to a redis-server until it is stopped, and remembers what was acknowledged.
type SourceLoad struct {
	addr string
	Stop func()
	mu   sync.Mutex
	// acked counts the INCRs of each writer that the source has answered.
	acked map[string]int
}

func (l *SourceLoad) write(ctx context.Context, worker int) {
	name := fmt.Sprint("writer:", worker)
	var c *respclient.Conn
	for n := 0; pace.Next(ctx); n++ {
		if c == nil {
			var err error
			if c, err = respclient.Dial(l.addr); err != nil {
				c = nil
				time.Sleep(10 * time.Millisecond) // the source is restarting
				continue
			}
		}
		if !l.writeRound(c, name, n) {
			_ = c.Close()
			c = nil
		}
	}
}

// writeRound sends one round of writes that Redis rewrites or wraps when it propagates them: expiry times, pops,
// scripts, transactions and other databases. It reports whether all succeeded.
func (l *SourceLoad) writeRound(c *respclient.Conn, name string, n int) bool {
	i := strconv.Itoa(n)
	for _, words := range [][]string{
		{"SELECT", strconv.Itoa(n % 3)},
		{"SET", name + ":short:" + strconv.Itoa(n%50), i, "PX", strconv.Itoa(1 + n%30)},
		{"INCR", name + ":short:" + strconv.Itoa((n+25)%50)},
		{"RPUSH", name + ":list", i}, {"LPOP", name + ":list"}, {"SADD", name + ":set", i}, {"SPOP", name + ":set"},
		{"SADD", name + ":kept", strconv.Itoa(n % 1000)},
		{"EVAL", "redis.call('incrbyfloat', KEYS[1], 0.1) return redis.call('hset', KEYS[2], ARGV[1], redis.call('time')[2])", "2", name + ":float", name + ":hash", strconv.Itoa(n % 100)},
		{"XADD", name + ":stream", "MAXLEN", "100", "*", "n", i},
		{"MULTI"}, {"INCR", name + ":a"}, {"INCR", name + ":b"}, {"EXEC"},
		{"SELECT", "0"}, {"INCR", name},
	} {
		if v, err := c.Do(words...); err != nil || v.IsError() {
			return false
		}
	}
	l.mu.Lock()
	l.acked[name]++
	l.mu.Unlock()
	return true
}

func (l *SourceLoad) rounds() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, acked := range l.acked {
		n += acked
	}
	return n
}

// AwaitRounds waits until the writers have completed more rounds.
func (l *SourceLoad) AwaitRounds(c *testcluster.Cluster, more int) {
	from := l.rounds()
	c.Await("the source is written to", func() bool { return l.rounds() >= from+pace.Scaled(more) })
}

// Verify checks the counters against the acknowledged writes, and compares all data with the source.
func (l *SourceLoad) Verify(t *testing.T, c *testcluster.Cluster, redis *respclient.Conn) {
	t.Helper()
	redoubt := c.Leader().Dial()
	for name, acked := range l.acked {
		if v := talk.MustDo(t, redoubt, "GET", name); v.Str == "" || talk.Atoi(t, v.Str) < acked {
			t.Errorf("%s: %q, the source has acknowledged %d", name, v.Str, acked)
		}
	}
	AwaitExpired(t, redis)
	t.Logf("%d turns of the writers, %d keys compared", l.rounds(), Same(t, redis, redoubt))
}

// StartSourceLoad starts writing to the redis-server at addr.
func StartSourceLoad(t *testing.T, addr string) *SourceLoad {
	l := &SourceLoad{addr: addr, acked: make(map[string]int)}
	l.Stop = pace.StartWorkers(t, testenv.Size(1, 3), l.write)
	return l
}

// AwaitExpired waits until the short-lived keys of a SourceLoad have expired.
func AwaitExpired(t *testing.T, redis *respclient.Conn) {
	t.Helper()
	for db := range 3 {
		talk.SendAll(t, redis, []string{"SELECT", strconv.Itoa(db)})
		for _, key := range talk.MustDo(t, redis, "KEYS", "*:short:*").Elems {
			testcluster.Await(t, key.Str+" expires", func() bool { return talk.MustDo(t, redis, "PTTL", key.Str).Int < 0 })
		}
	}
}
