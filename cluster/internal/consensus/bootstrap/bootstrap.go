// Package bootstrap makes a single-node cluster from empty stores, in a way that can be repeated after a crash.
package bootstrap

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Stable hides term 1 during a bootstrap, so that one interrupted by a crash can be repeated. Raft writes the term
// before the first entry, and would take the term alone for existing state (v1.7.3, BootstrapCluster).
type Stable struct {
	raft.StableStore
	bootstrapping atomic.Bool
}

// During runs a bootstrap of the Raft that uses s.
func (s *Stable) During(bootstrap func() error) error {
	s.bootstrapping.Store(true)
	defer s.bootstrapping.Store(false)
	return bootstrap()
}

// GetUint64 implements raft.StableStore.
func (s *Stable) GetUint64(key []byte) (uint64, error) {
	v, err := s.StableStore.GetUint64(key)
	if err == nil && v == 1 && string(key) == "CurrentTerm" && s.bootstrapping.Load() {
		return 0, nil
	}
	return v, err
}

// HideFirstTerm returns a store for a bootstrap that happens before Raft runs.
func HideFirstTerm(s raft.StableStore) raft.StableStore {
	hiding := &Stable{StableStore: s}
	hiding.bootstrapping.Store(true)
	return hiding
}

// Configuration returns the configuration of a cluster that has only one node.
func Configuration(id raft.ServerID, addr string) raft.Configuration {
	self := raft.Server{Suffrage: raft.Voter, ID: id, Address: raft.ServerAddress(addr)}
	return raft.Configuration{Servers: []raft.Server{self}}
}

// ElectIfAlone lets the only voter skip the heartbeat timeout, since there can be no other leader. It relies on Raft
// checking for a leader at once when that timeout shrinks (v1.7.3, ReloadConfig).
func ElectIfAlone(id string, servers []raft.Server, reload func(change func(*raft.ReloadableConfig)) error) error {
	if len(servers) != 1 || string(servers[0].ID) != id || servers[0].Suffrage != raft.Voter {
		return nil
	}
	return errors.Join(
		// Raft rejects an election timeout below the heartbeat timeout.
		reload(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout++; c.ElectionTimeout++ }),
		reload(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout--; c.ElectionTimeout-- }))
}
