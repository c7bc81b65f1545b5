// Package slotuse records what the clients of a cluster without other shards do that shards would break. The plan of
// the first add-shard shows it, because that step cannot be undone.
package slotuse

import (
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// hostsMax limits each set of hosts. Further ones are not recorded.
const hostsMax = 4096

// Recorder is safe for concurrent use. The zero value is ready.
type Recorder struct {
	mu            sync.Mutex
	crossSlot     map[string]int64
	using, asking map[string]bool
}

// CrossSlot counts a call of a command whose keys are in several slots.
func (r *Recorder) CrossSlot(command string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.crossSlot == nil {
		r.crossSlot = map[string]int64{}
	}
	r.crossSlot[command]++
}

// UsesKeys and AsksForSlots note what a client does. They go by its host, since a cluster client asks on only one of
// its connections.
func (r *Recorder) UsesKeys(client net.Addr)     { r.add(&r.using, client) }
func (r *Recorder) AsksForSlots(client net.Addr) { r.add(&r.asking, client) }

func (r *Recorder) add(set *map[string]bool, client net.Addr) {
	host := "a Unix socket"
	if a, ok := client.(*net.TCPAddr); ok {
		host = a.IP.String()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if *set == nil {
		*set = map[string]bool{}
	}
	if len(*set) < hostsMax {
		(*set)[host] = true
	}
}

// Report returns what was recorded.
func (r *Recorder) Report() slots.ClientUse {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slots.ClientUse{
		CrossSlot: maps.Clone(r.crossSlot), Using: slices.Sorted(maps.Keys(r.using)), Asking: slices.Sorted(maps.Keys(r.asking)),
	}
}

// Reset forgets the commands and the hosts that used keys. Clients rarely ask for the slots again, so those stay.
func (r *Recorder) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.crossSlot, r.using = nil, nil
}
