package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/finding"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

const (
	evictionPoll = 100 * time.Millisecond
	// Data within 1/fullShare of their limit count as full, because eviction leaves a cache just below it.
	fullShare = 100
)

// memory is what a node says of its data and their limit. The zero value has no limit.
type memory struct {
	used, limit int64
	evicts      victims
}

// victims says which keys a policy may evict. A higher value includes the lower ones.
type victims int

const (
	noKeys victims = iota
	volatileKeys
	allKeys
)

// readMemory returns the zero value if the user may not run INFO.
func (s *session) readMemory(ctx context.Context) (memory, error) {
	info, err := s.admin.Info(ctx, s.addr, "memory")
	if errors.As(err, new(*clusterclient.Refusal)) {
		return memory{}, nil
	}
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(info[name], 10, 64) // A field that an older node lacks counts as 0.
		return n
	}
	m := memory{used: number("used_memory"), limit: number("maxmemory")}
	switch policy := info["maxmemory_policy"]; {
	case m.limit == 0: // The budget alone evicts nothing.
		m.limit = number("maxmemory_budget")
	case strings.HasPrefix(policy, "allkeys"):
		m.evicts = allKeys
	case strings.HasPrefix(policy, "volatile"):
		m.evicts = volatileKeys
	}
	return m, err
}

func (m memory) tighterThan(old memory) bool {
	return m.limit != 0 && (old.limit == 0 || m.limit < old.limit || m.evicts < old.evicts)
}

// full reports whether a leader with these figures would refuse writes, whatever its keys are.
func (m memory) full() bool {
	return m.limit <= fsm.MemoryBase || m.evicts == noKeys && m.used > m.limit-m.limit/fullShare
}

// checkRoom fails if the change has taken room away on a node, and leaves none for writes. Mostly the first follower
// shows that, before a write is refused. All other changes pass, because they may be the way out of a full memory.
func (c *Change) checkRoom(ctx context.Context, s *session, old memory) error {
	for deadline := time.Now().Add(c.Patience); ; {
		m, err := s.readMemory(ctx)
		if err != nil || !m.tighterThan(old) {
			return err
		}
		if m.full() {
			return fmt.Errorf("writes would get OOM: the data take %s of %s; --force sets the values all the same",
				terminal.FormatBytes(m.used), terminal.FormatBytes(m.limit))
		}
		// Only the leader can tell whether it finds enough keys to evict.
		st, err := s.admin.Status(ctx, s.addr)
		switch {
		case err != nil, st.LeaderID != st.NodeID, m.used <= m.limit:
			return err
		case strings.HasPrefix(st.WriteRefusal, finding.Refusal("OOM", "")):
			return errors.New(st.WriteRefusal)
		case time.Now().After(deadline) || !tick.Sleep(ctx, evictionPoll):
			return ctx.Err()
		}
	}
}
