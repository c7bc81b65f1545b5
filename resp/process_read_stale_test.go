package resp_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// cutOffBackend estimates that an hour has passed since its last entry.
type cutOffBackend struct{ *resptest.Backend }

func (cutOffBackend) EstimatedLogTime() int64 { return time.Now().Add(time.Hour).UnixMilli() }

func TestOnlyStaleReadsUseTheEstimate(t *testing.T) {
	var b cutOffBackend
	s := resptest.StartWith(t, func(o *resp.Options) {
		b.Backend = o.Backend.(*resptest.Backend)
		o.Backend = b
	}, "follower-read-consistency local")
	atLeader := s.Dial(t)
	expectPipeline(t, atLeader, "SET k v EX 600, SET far v EX 7200, HSET h f 1 g 2, HEXPIRE h 600 FIELDS 1 f", "OK OK 2 [1]")
	expectPipeline(t, atLeader, "REDOUBT CONSISTENCY stale, GET k, REDOUBT CONSISTENCY default", "OK v OK")
	digest := text(t, atLeader, "REDOUBT", "DIGEST")

	b.Follow(true)
	c := s.Dial(t)
	expectPipeline(t, c, "GET k, EXISTS k, TTL k, GET far, DBSIZE, KEYS k, HGETALL h, HLEN h, EVAL_RO return(redis.call('get','k')) 0",
		"nil 0 -2 v 2 [] [g 2] 1 nil")
	expectPipeline(t, c, "WATCH k, GET k", "OK v")
	expectPipeline(t, c, "MULTI, GET k, EXEC, GET k", "OK QUEUED [v] nil")
	expectPipeline(t, c, "MULTI, GET k, EXEC", "OK QUEUED [nil]")
	expect(t, c, digest, "REDOUBT", "DIGEST")

	expectPipeline(t, atLeader, "GET k", "v") // It has seen this node lead, so its reads stay linearizable.
	expect(t, c, "OK", "CONFIG", "SET", "follower-read-consistency", "linearizable")
	expectPipeline(t, c, "GET k", "v")
}
