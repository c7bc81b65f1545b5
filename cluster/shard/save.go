package shard

import (
	"encoding/json"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// saveDelay is how long a change of the routing table may stay unsaved, unless it changes an address.
const saveDelay = 2 * time.Second

// savedTable is what Config.Save is given, in JSON.
type savedTable struct {
	Cluster string             `json:"cluster"`
	Infos   []*slots.ShardInfo `json:"pages"`
}

func (d *directory) load(saved []byte) error {
	if len(saved) == 0 {
		return nil
	}
	var b savedTable
	if err := json.Unmarshal(saved, &b); err != nil {
		return err
	}
	d.learn(b.Cluster, b.Infos...)
	return nil
}

// WithoutAddresses returns a saved routing table that leads to no node, for a clone that must call none of the
// originals. It still says which shards there are. Each ShardInfo gets the lowest serial, so that any real one replaces
// it. The result is nil if there is no table that a Manager could load.
func WithoutAddresses(saved []byte) []byte {
	var b savedTable
	if json.Unmarshal(saved, &b) != nil {
		return nil
	}
	for _, p := range b.Infos {
		if p != nil {
			p.Nodes, p.Serial, p.Term = nil, 0, 1
		}
	}
	table, _ := json.Marshal(b) // It has just been decoded.
	return table
}

// saveLoop saves the ShardInfos when they change, until the manager is closed.
func (m *Manager) saveLoop() {
	for failing := false; m.ctx.Err() == nil; {
		select {
		case <-m.dir.unsaved:
		case <-m.ctx.Done():
			return
		}
		select {
		case <-m.dir.unsavedAddrs:
		case <-tick.After(saveDelay):
		case <-m.ctx.Done():
		}
		err := m.save()
		if err != nil && !failing {
			m.log.Warn("failed to save the routing table", "err", err)
		}
		if failing = err != nil; failing {
			trySignal(m.dir.unsaved)
		}
	}
}

func (m *Manager) save() error {
	// A plain cluster saves no table, unless it knows other shards: the node may only be replaying that part of its log.
	if former := m.dir.former(); former != nil && len(m.dir.others(former.Shard)) == 0 {
		return m.cfg.Save(nil)
	}
	infos, _ := m.dir.infosAfter(nil)
	b, err := json.Marshal(savedTable{m.dir.clusterID(), infos})
	if err != nil {
		return err
	}
	return m.cfg.Save(b)
}
