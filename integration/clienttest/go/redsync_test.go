package clienttest

import (
	"errors"
	"testing"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

func TestRedsync(t *testing.T) {
	ctx, rdb := connect(t, redis.Options{})
	locks := redsync.New(goredis.NewPool(rdb))
	held, other := locks.NewMutex("redsync:door"), locks.NewMutex("redsync:door", redsync.WithTries(1))
	if err := held.LockContext(ctx); err != nil {
		t.Fatal(err)
	}
	var taken *redsync.ErrTaken
	if err := other.LockContext(ctx); !errors.As(err, &taken) {
		t.Errorf("a second owner: %v", err)
	}
	if !ok[bool](t)(held.ExtendContext(ctx)) {
		t.Error("the lock was not extended")
	}
	if done, err := other.UnlockContext(ctx); done || err == nil {
		t.Error("somebody else released the lock")
	}
	if !ok[bool](t)(held.UnlockContext(ctx)) {
		t.Error("the lock was not released")
	}
	if err := other.LockContext(ctx); err != nil {
		t.Errorf("the lock is free: %v", err)
	}
}
