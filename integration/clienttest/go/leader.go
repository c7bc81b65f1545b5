package clienttest

import (
	"context"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	askTimeout = time.Second           // an unresponsive node is skipped
	askPause   = 50 * time.Millisecond // between two rounds without a leader; an election takes longer
)

// NewClient returns a go-redis client for a cluster: each connection goes to the node that leads when it is made. The
// servers close the connections of a leader that was deposed, and go-redis drops one that was answered READONLY.
func NewClient(addrs []string, o redis.Options) *redis.Client {
	var nodes []*redis.Client
	for _, addr := range addrs {
		asks := o
		asks.Addr, asks.MaxRetries, asks.DialerRetries = addr, -1, 1
		asks.DialTimeout, asks.ReadTimeout, asks.PoolSize = askTimeout, askTimeout, 1
		nodes = append(nodes, redis.NewClient(&asks))
	}
	o.Dialer = func(ctx context.Context, network, _ string) (net.Conn, error) {
		to, err := leader(ctx, nodes)
		if err != nil {
			return nil, err
		}
		return to.Dialer(ctx, network, to.Addr)
	}
	o.DialTimeout = 15 * time.Second // long enough for an election
	return redis.NewClient(&o)
}

// leader polls the nodes until one reports that it is the master.
func leader(ctx context.Context, nodes []*redis.Client) (*redis.Options, error) {
	for {
		for _, n := range nodes {
			info, err := n.Info(ctx, "replication").Result()
			if err == nil && strings.Contains(info, "role:master") {
				return n.Options(), nil
			}
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(askPause):
		}
	}
}
