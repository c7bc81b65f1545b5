package shardadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

const (
	hostsShownMax = 10
	rehearsal     = `To rehearse, run CONFIG SET cluster-enforce-slots yes on every node; that can be undone.
CONFIG RESETSTAT starts these counts anew.`
)

// describeClients prints what the applications of a cluster without other shards do that shards will break.
func (o *Operation) describeClients(ctx context.Context, own *slots.ShardStatus) {
	all, a := slots.ClientUse{CrossSlot: map[string]int64{}}, o.ForShard(own)
	for _, addr := range a.Addrs() {
		var use slots.ClientUse
		reply, err := a.Do(ctx, addr, "REDOUBT", "SHARDS", "CLIENTS")
		if err == nil {
			err = json.Unmarshal([]byte(reply.Str), &use)
		}
		if err != nil {
			o.printf("Warning: the node at %s does not tell what its clients do: %v.", addr, err)
		}
		for name, calls := range use.CrossSlot {
			all.CrossSlot[name] += calls
		}
		all.Using, all.Asking = append(all.Using, use.Using...), append(all.Asking, use.Asking...)
	}
	keyspace, _ := a.Info(ctx, a.Addr, "keyspace") // A user who may not ask gets no warning about databases.
	if warnings := clientWarnings(all, keyspace); len(warnings) > 0 {
		o.printf("\nWHAT WILL BREAK, going by the clients since the nodes started:")
		for _, w := range warnings {
			o.printf("  - %s", w)
		}
		o.printf(rehearsal)
	}
}

// clientWarnings takes the fields of INFO keyspace.
func clientWarnings(use slots.ClientUse, keyspace map[string]string) (warnings []string) {
	names := slices.SortedFunc(maps.Keys(use.CrossSlot), func(a, b string) int {
		return cmp.Or(cmp.Compare(use.CrossSlot[b], use.CrossSlot[a]), cmp.Compare(a, b))
	})
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%d)", strings.ToUpper(name), use.CrossSlot[name])
	}
	if len(names) > 0 {
		warnings = append(warnings, "Calls with keys in several slots, which will get CROSSSLOT: "+strings.Join(names, ", "))
	}
	hosts := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(use.Using))), func(host string) bool {
		return slices.Contains(use.Asking, host)
	})
	if more := len(hosts) - hostsShownMax; more > 0 {
		hosts = append(hosts[:hostsShownMax], fmt.Sprintf("and %d more", more))
	}
	if len(hosts) > 0 {
		warnings = append(warnings, "Clients that never asked for the slots, and so will not follow them, at "+strings.Join(hosts, ", "))
	}
	dbs := slices.DeleteFunc(slices.Sorted(maps.Keys(keyspace)), func(db string) bool { return db == "db0" })
	if len(dbs) > 0 {
		warnings = append(warnings, "Keys in "+strings.Join(dbs, ", ")+", which most cluster clients cannot select")
	}
	return warnings
}
