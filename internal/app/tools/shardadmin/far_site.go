package shardadmin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// checkFarSite is the first and the last thing that a migration waits for. A target of 1.2.0 lets the source delete
// its copy after a minute. The command then fails, because each further move would endanger more keys.
func checkFarSite(target *slots.ShardStatus, moved slots.Set) error {
	if !target.FarSiteLacks.Overlaps(moved) {
		return nil
	}
	if target.AwaitsFarSite {
		return notYetf("the far site of shard %s has not received the slots yet, so their source keeps its copy", Name(target.Shard))
	}
	return fmt.Errorf("%s; bring the far site back, or remove its nodes from that shard", farSiteLacks(target))
}

func farSiteLacks(s *slots.ShardStatus) string {
	return fmt.Sprintf("the far site of shard %s has not received slots %s, and their source keeps no copy: "+
		"until it has caught up, the loss of the near site loses all their keys", Name(s.Shard), Ranges(s.FarSiteLacks))
}

// sites says where the members of one shard are.
type sites struct {
	near    string          // the zone that has a majority of the voters, or empty
	serving map[string]bool // the zones of the members that could serve clients; "" stands for those without one
}

func sitesOf(st *cluster.ClusterStatus) sites {
	s, votes := sites{serving: map[string]bool{}}, map[string]int{}
	for _, m := range st.Members {
		if !m.Witness {
			s.serving[m.Zone] = true
		}
		if m.Voter {
			votes[m.Zone]++
		}
		if m.Voter && votes[m.Zone] >= st.Quorum {
			s.near = m.Zone
		}
	}
	return s
}

// FarSiteGaps describes, by shard, each zone that could take over from another shard's near site, and has no node of
// this shard. It leaves out a shard that outlives the loss of that site.
func FarSiteGaps(shards map[string]*cluster.ClusterStatus) map[string][]string {
	all, nearOf := map[string]sites{}, map[string][]string{}
	for id, st := range shards {
		s := sitesOf(st)
		all[id] = s
		for zone := range s.serving {
			if s.near != "" && zone != "" && zone != s.near {
				nearOf[zone] = append(nearOf[zone], s.near)
			}
		}
	}
	gaps := map[string][]string{}
	for id, s := range all {
		for _, far := range slices.Sorted(maps.Keys(nearOf)) {
			if !s.serving[far] && (slices.Contains(nearOf[far], s.near) || s.near == "" && s.serving[""]) {
				gaps[id] = append(gaps[id], fmt.Sprintf("shard %s has no node in zone %s, the far site of other shards: "+
					"if that zone has to take over, the keys of this shard are lost; add a standby there", Name(id), far))
			}
		}
	}
	return gaps
}

// describeFarSites warns of the gaps that the cluster has, counting the shards that are about to be added. Shards that
// do not answer are left out.
func (o *Operation) describeFarSites(ctx context.Context, st *slots.Status, chosen []*candidate) {
	admins := map[string]*clusterclient.Admin{}
	for _, s := range st.Shards {
		if s.Error == "" {
			admins[s.Shard] = o.ForShard(&s)
		}
	}
	for _, c := range chosen {
		admins[c.shard.Shard] = c.admin
	}
	shards := map[string]*cluster.ClusterStatus{}
	for id, a := range admins {
		if members, err := a.QuickStatus(ctx, a.Addr); err == nil {
			shards[id] = members
		}
	}
	gaps := FarSiteGaps(shards)
	for _, id := range slices.Sorted(maps.Keys(gaps)) {
		for _, gap := range gaps[id] {
			o.printf("Warning: %s.", gap)
		}
	}
}
