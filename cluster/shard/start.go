package shard

import (
	"maps"
	"time"
)

// While a shard was down, the others may have removed it and taken over its slots. It learns that from their reports.
// So after a start the routing table holds commands back until the leader has exchanged reports with every other shard.
// It also copies the users of the first shard by then.
// The wait is limited, because no shard may depend on another. A follower takes its leader's word, so a failover in a
// shard that has been running waits for nobody.

// startWaitMax is less than the time for which a client's command is held.
const startWaitMax = 2 * time.Second

// awaitOthers begins the wait, for the shards of the saved routing table.
func (d *directory) awaitOthers(self string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id := range d.infos {
		if id != self {
			d.unheard[id] = true
		}
	}
	d.rebuildLocked()
}

// endWait ends the wait for one shard, or for all if shard is empty.
func (d *directory) endWait(shard string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	waited := len(d.unheard) > 0
	maps.DeleteFunc(d.unheard, func(id string, _ bool) bool { return shard == "" || id == shard })
	if waited && len(d.unheard) == 0 {
		d.rebuildLocked()
	}
}

func (d *directory) starting() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.unheard) > 0
}
