package resp_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/ability"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// minimalBackend has no method beyond resp.Backend.
type minimalBackend struct{ resp.Backend }

// partialBackend has two of the abilities that INFO uses.
type partialBackend struct{ resp.Backend }

func (partialBackend) ReportedVersion() string            { return "9.8.7" }
func (partialBackend) BlockingKeys() (keys, onDelete int) { return 5, 3 }

func expectInReply(t *testing.T, c *respclient.Conn, line, want string) {
	t.Helper()
	if v, err := c.Do(strings.Fields(line)...); !strings.Contains(v.Str, want) {
		t.Errorf("%s replies %q, %v; want %q in it", line, v.Str, err, want)
	}
}

func TestBackendWithoutAbilities(t *testing.T) {
	if found := ability.Of(minimalBackend{}); found != (ability.Set{}) {
		t.Fatalf("the backend has abilities: %+v", found)
	}
	wrap := func(o *resp.Options) { o.Backend = minimalBackend{o.Backend} }
	c := resptest.StartWith(t, wrap, "enable-debug-command yes").Dial(t)
	for _, step := range []struct{ line, want string }{
		{"SET k value", "OK"},
		{"GET k", "value"},
		{"EVAL return(redis.call('get','k')) 0", "value"},
		{"ACL DRYRUN default GET k", "OK"},
		{"INFO everything", "redis_version:" + redisversion.First.String()},
		{"INFO replication", "master_failover_state:no-failover"},
		{"LOLWUT", redisversion.First.String()},
		{"FAILOVER ABORT", "No failover in progress"},
		{"DEBUG CLOCK-OFFSET 5", "clock cannot be shifted"},
		{"REPLCONF redoubt-stream exact", "Unsupported redoubt-stream option"},
	} {
		expectInReply(t, c, step.line, step.want)
	}
}

func TestBackendWithSomeAbilities(t *testing.T) {
	c := resptest.StartWith(t, func(o *resp.Options) { o.Backend = partialBackend{o.Backend} }).Dial(t)
	expectInReply(t, c, "INFO everything", "redis_version:9.8.7")
	expectInReply(t, c, "INFO everything", "total_blocking_keys:5")
	expectInReply(t, c, "LOLWUT", "9.8.7")
}
