package walker

import (
	"context"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
)

// replaceSilent gives each master that does not answer the address of one of its followers. It keeps its id, by which
// the other shards know the owner of its slots.
func (s *Source) replaceSilent(ctx context.Context, v view) error {
	for i, m := range v.masters {
		addrs := append([]string{m.Addr}, v.replicas[m.Addr]...)
		if last := s.standIn[m.Addr]; slices.Contains(addrs, last) {
			addrs = slices.Insert(addrs, 0, last)
		}
		found := slices.IndexFunc(addrs, func(addr string) bool { return s.answers(ctx, addr) })
		if found < 0 {
			return retry.NotYet(fmt.Errorf("no node of the shard with the slots %s answers; its last leader was %s", m.Slots, m.Addr))
		}
		if addrs[found] == m.Addr {
			delete(s.standIn, m.Addr)
			continue
		}
		if s.standIn == nil {
			s.standIn = map[string]string{}
		}
		s.standIn[m.Addr] = addrs[found]
		v.masters[i].Addr = addrs[found]
	}
	return nil
}

// answers waits only briefly for a server to which there is no connection.
func (s *Source) answers(ctx context.Context, addr string) bool {
	if s.conns[addr] != nil {
		return true
	}
	admin := clusterclient.Admin{Options: s.opts.Options}
	_, err := admin.QuickInspect(ctx, addr, "PING")
	return !retry.MayPass(err)
}
