package server

import (
	"context"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/app/node/targets"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// confirmTimeout is how long a request for the targets waits for a leader.
const confirmTimeout = 2 * time.Second

// endpointsOf returns the further ports of a node that announces respAddr.
func endpointsOf(cfg *config.Config, respAddr string) *cluster.Endpoints {
	e := &cluster.Endpoints{StandalonePort: cfg.Int("standalone-port"), TLSStandalonePort: cfg.Int("tls-standalone-port")}
	announced, _, _ := net.SplitHostPort(respAddr)
	host := httpHost(cfg.String("http-bind"), cfg.Words("bind"), announced)
	if port := cfg.Int("http-port"); port != 0 && host != "" {
		u := url.URL{Scheme: "http", Host: net.JoinHostPort(host, strconv.FormatInt(port, 10))}
		if httpUsesTLS(cfg) {
			u.Scheme = "https"
		}
		e.HTTP = u.String()
	}
	return e
}

// httpHost returns the host at which the node's clients reach its HTTP port, or "" if they cannot. It prefers the host
// that the node announces, because the node's certificate covers that one.
func httpHost(httpBind string, binds []string, announced string) string {
	switch {
	case ownaddr.IsLoopback(httpBind) && !ownaddr.IsLoopback(announced):
		return ""
	case slices.Contains([]string{"", "*", "0.0.0.0", "::"}, httpBind), slices.Equal(binds, []string{httpBind}):
		return announced
	}
	return httpBind
}

func (s *server) newTargetLister() *targets.Lister {
	return &targets.Lister{
		Removed: func() bool {
			own := s.node.Machine().Slots()
			return s.node.Removed() || own != nil && own.Removed
		},
		Confirm: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
			defer cancel()
			return s.node.ConfirmFollowerRead(ctx)
		},
		Shards: func(ctx context.Context) []shard.Members {
			var others []shard.Members
			var asking sync.WaitGroup
			asking.Go(func() { others = s.shards.OtherMembers(ctx) })
			own := shard.Members{Shard: s.node.ShardID(), Status: s.node.ClusterStatus(ctx), Told: true}
			asking.Wait()
			return append(others, own)
		},
	}
}

// Targets implements resp.Backend.
func (b *backend) Targets(ctx context.Context) ([]link.TargetGroup, error) {
	return b.targets.List(ctx)
}
