package clienttest

import (
	"testing"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"
)

func TestRedisRate(t *testing.T) {
	ctx, rdb := connect(t, redis.Options{})
	limiter := redis_rate.NewLimiter(rdb)
	limit := redis_rate.PerHour(3)
	for i, want := range []redis_rate.Result{
		{Allowed: 1, Remaining: 2}, {Allowed: 1, Remaining: 1}, {Allowed: 1, Remaining: 0}, {Allowed: 0, Remaining: 0},
	} {
		got := ok[*redis_rate.Result](t)(limiter.Allow(ctx, "visitor", limit))
		if got.Allowed != want.Allowed || got.Remaining != want.Remaining || (got.RetryAfter > 0) != (want.Allowed == 0) {
			t.Errorf("request %d: %+v", i, got)
		}
	}
	if err := limiter.Reset(ctx, "visitor"); err != nil {
		t.Fatal(err)
	}
	if got := ok[*redis_rate.Result](t)(limiter.AllowAtMost(ctx, "visitor", limit, 5)); got.Allowed != 3 {
		t.Errorf("after a reset: %+v", got)
	}
}
