package election

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// brakedTimeout is the heartbeat and election timeout of a Raft that must not start an election.
const brakedTimeout = 365 * 24 * time.Hour

// Brake keeps Raft from starting an election. It is enough to hold back the requests of most candidates, but one that
// is the only voter of its configuration elects itself without sending any. hashicorp/raft has no switch for that, so
// the brake lengthens its timeouts.
//
// Raft takes a leader that it has never heard from as silent for ever (v1.7.3, runFollower). So a brake that is needed
// from the start must be in the configuration with which Raft starts. Raft looks for a leader as soon as it is
// released.
type Brake struct {
	cfg *Config

	mu sync.Mutex
	on bool
}

// Preset puts the brake on in the configuration of a Raft that has yet to start.
func (b *Brake) Preset(c *raft.Config) {
	c.HeartbeatTimeout, c.ElectionTimeout, b.on = brakedTimeout, brakedTimeout, true
}

func (b *Brake) isOn() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.on
}

// Update puts the brake on or releases it, as needed says, and returns that.
func (b *Brake) Update(needed func() bool) (on bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if needed() == b.on {
		return b.on, nil
	}
	b.on = !b.on
	return b.on, b.cfg.Reload(func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout, c.ElectionTimeout = b.cfg.Profile.Heartbeat, b.cfg.Profile.Election
		if b.on {
			c.HeartbeatTimeout, c.ElectionTimeout = brakedTimeout, brakedTimeout
		}
	})
}
