package clienttest

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const testTimeout = time.Minute // far above what any test takes

// connect returns a client, which is closed when the test ends, and a context that ends with it.
func connect(t *testing.T, o redis.Options) (context.Context, *redis.Client) {
	t.Helper()
	addrs := os.Getenv("REDOUBT_ADDRS")
	if addrs == "" {
		t.Fatal("REDOUBT_ADDRS names no servers: go test ./integration/clienttest runs this")
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	rdb := NewClient(strings.Split(addrs, ","), o)
	t.Cleanup(func() { _ = rdb.Close() })
	return ctx, rdb
}

// ok fails the test at once on an error.
func ok[T any](t *testing.T) func(T, error) T {
	t.Helper()
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}
