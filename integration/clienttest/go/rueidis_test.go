//go:build rueidis

// rueidis is slow to compile, so only the full run builds this file.

package clienttest

import (
	"fmt"
	"testing"

	"github.com/redis/rueidis"
)

func TestRueidisFollows(t *testing.T) {
	ctx, addrs, way := followed(t)
	o := rueidis.ClientOption{InitAddress: addrs}
	if way != "cluster" {
		o.Sentinel.MasterSet = "mymaster"
	}
	client := ok[rueidis.Client](t)(rueidis.NewClient(o))
	defer client.Close()
	key := "rueidis:follow:" + way
	add := func(n int64) error {
		return client.Do(ctx, client.B().Sadd().Key(key).Member(fmt.Sprint(n)).Build()).Error()
	}
	follow(ctx, t, add, func() (int64, error) { return client.Do(ctx, client.B().Scard().Key(key).Build()).AsInt64() })
}
