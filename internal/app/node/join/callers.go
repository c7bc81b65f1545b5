package join

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// caller is a cluster, or another shard, that an empty node has heard of.
type caller struct {
	// Cluster and Node are from the first contact. All generations of a cluster are one caller.
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	// OtherShard is set if the caller wants the node for another shard, and not as its own member.
	OtherShard bool `json:"other_shard,omitempty"`
	// Vacancy is that shard, once the caller has named it.
	Vacancy *shard.Vacancy `json:"vacancy,omitempty"`
	// Abandoned is set once an operator has said that the node need not wait for this caller.
	Abandoned bool `json:"abandoned,omitempty"`
}

// calledByFormat is how ClusterStatus.CalledBy names a caller. Nodes of other builds read and write it too.
const calledByFormat = "node %s of cluster %s"

func (c caller) String() string { return fmt.Sprintf(calledByFormat, c.Node, c.Cluster) }

// is reports whether a cluster id is the caller's, in any generation.
func (c caller) is(clusterID string) bool {
	return slots.ShardID(c.Cluster) == slots.ShardID(clusterID)
}

// endsWith reports whether the caller's interest in the node ends with the removal of a shard.
func (c caller) endsWith(removedShard string) bool {
	if c.Vacancy != nil {
		return c.Vacancy.Shard == removedShard
	}
	return c.OtherShard || c.is(removedShard)
}

// stableStore is the part of raft.StableStore that holds the callers. A missing key has an empty value.
type stableStore interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

// callersKey names a JSON array of callers in the stable store.
var callersKey = []byte("Callers")

// callersMax limits the callers that a node waits for, because the stable store takes only small values. One is enough
// to make it wait, and a further one is noted when it calls again.
const callersMax = 4

// callers is what an empty node remembers of clusters. No time ends that memory: a caller that has fallen silent may be
// stopped for its recovery, and one that was recovered calls no more. The methods are safe for concurrent use.
type callers struct {
	store stableStore

	mu   sync.Mutex
	list []caller // replaced, never modified
}

func loadCallers(store stableStore) (*callers, error) {
	cs := &callers{store: store}
	stored, err := store.Get(callersKey)
	if err == nil && len(stored) > 0 {
		err = json.Unmarshal(stored, &cs.list)
	}
	if err != nil {
		return nil, fmt.Errorf("read which clusters have called this node: %w", err)
	}
	return cs, nil
}

// inherit takes over the callers of the former data in a folder, unless the node has some of its own.
func (cs *callers) inherit(folder string) error {
	var earlier []caller
	err := storage.WithView(folder, func(v *storage.View) error {
		stored, err := v.StableValue(callersKey)
		if err != nil || len(stored) == 0 {
			return err
		}
		return json.Unmarshal(stored, &earlier)
	})
	if err != nil {
		return fmt.Errorf("read which clusters had called this node before it started over: %w", err)
	}
	return cs.update(func(list []caller) []caller {
		if len(list) == 0 {
			return earlier
		}
		return list
	})
}

// update changes a copy of the list, and stores it if it differs. The change holds for this process even if that fails.
func (cs *callers) update(change func([]caller) []caller) error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	next := change(slices.Clone(cs.list))
	if reflect.DeepEqual(next, cs.list) {
		return nil
	}
	cs.list = next
	encoded, err := json.Marshal(next)
	if err != nil {
		return err
	}
	return cs.store.Set(callersKey, encoded)
}

// note remembers a caller. Of one that is known, it takes only a newer vacancy.
func (cs *callers) note(c caller) error {
	return cs.update(func(list []caller) []caller {
		i := indexOfCaller(list, c.Cluster)
		switch {
		case i < 0 && len(awaitedIn(list)) < callersMax:
			list = append(list, c)
		case i >= 0 && c.Vacancy != nil:
			list[i].Vacancy = c.Vacancy
		}
		return list
	})
}

// abandon ends the wait for one caller, whether or not it calls again.
func (cs *callers) abandon(clusterID string) error {
	return cs.update(func(list []caller) []caller {
		if i := indexOfCaller(list, clusterID); i >= 0 {
			list[i].Abandoned = true
		}
		return list
	})
}

// forgetShard ends the wait for the callers that wanted the node for a shard which has been removed.
func (cs *callers) forgetShard(removed string) error {
	return cs.update(func(list []caller) []caller {
		return slices.DeleteFunc(list, func(c caller) bool { return c.endsWith(removed) })
	})
}

// find returns the caller that has a cluster id.
func (cs *callers) find(clusterID string) (c caller, known bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if i := indexOfCaller(cs.list, clusterID); i >= 0 {
		return cs.list[i], true
	}
	return caller{}, false
}

// isAbandoned reports whether an operator has ended the wait for a cluster.
func (cs *callers) isAbandoned(clusterID string) bool {
	c, _ := cs.find(clusterID)
	return c.Abandoned
}

// awaited returns the callers that keep the node from beginning a cluster.
func (cs *callers) awaited() []caller {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return awaitedIn(cs.list)
}

func awaitedIn(list []caller) []caller {
	return slices.DeleteFunc(slices.Clone(list), func(c caller) bool { return c.Abandoned })
}

func indexOfCaller(list []caller, clusterID string) int {
	return slices.IndexFunc(list, func(c caller) bool { return c.is(clusterID) })
}
