package capacity

import (
	"encoding/binary"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
)

// A member whose heap is fragmented has a ceiling: the size of the data that it still has room for. The leader lowers
// Budget.Peak to the lowest one. That refuses growth, but unlike Budget.Data it evicts nothing (docs/adr/0071).

const (
	noCeiling = math.MaxInt64
	// A member that is short asks for 1/shortShare of its heap less than the data have, so that what is deleted is not
	// filled again before its memory is back.
	shortShare = 8
	// A ceiling is rounded up to 1/ceilingSteps of the memory limit, so that it causes few entries.
	ceilingSteps = 64
	// ceilingAgeMax is how long the ceiling of a silent member lasts. One that restarts comes back without holes.
	ceilingAgeMax = 5 * time.Second
)

// ceilings holds what the other members have last reported.
type ceilings struct {
	mu      sync.Mutex
	reports map[string]report
}

type report struct {
	ceiling int64
	at      time.Time
}

func (c *ceilings) record(id string, ceiling int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reports[id] = report{ceiling, time.Now()}
}

func (c *ceilings) lowest() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.reports, func(_ string, r report) bool { return time.Since(r.at) > ceilingAgeMax })
	least := int64(noCeiling)
	for _, r := range c.reports {
		least = min(least, r.ceiling)
	}
	return least
}

func (l *Limits) ownCeiling() int64 {
	switch f := l.Fragmented(); {
	case f.Holes == 0:
		return noCeiling
	case f.Short:
		return max(l.machine.Memory()-f.Limit/shortShare, 0)
	default:
		return l.machine.Memory() + f.Room
	}
}

func (l *Limits) lowestCeiling() int64 { return min(l.ownCeiling(), l.ceilings.lowest()) }

// HandleCeiling serves peerrpc.MethodCeiling.
func (l *Limits) HandleCeiling(transport.Identity, []byte) ([]byte, error) {
	return binary.LittleEndian.AppendUint64(nil, uint64(l.ownCeiling())), nil
}

// PollCeilings is called at every tick. The leader asks the members that have a memory limit, without waiting for them.
func (l *Limits) PollCeilings(rpc *peerrpc.Client, servers []raft.Server) {
	_, id := rpc.LeaderWithID()
	leader, _ := serverid.Split(id)
	for s := range api.Others(servers, rpc.Self) {
		switch m, _ := l.machine.Member(string(s.ID)); {
		case m.MemoryLimit == 0:
		case leader == rpc.Self:
			record := func(resp []byte, _ transport.Identity, err error) {
				if err == nil && len(resp) == 8 {
					l.ceilings.record(m.ID, int64(binary.LittleEndian.Uint64(resp)))
				}
			}
			rpc.Go(rpc.Target(s), peerrpc.MethodCeiling, nil, rpc.Now().Add(peerrpc.Timeout), record)
		case lowered(l.machine.Budget()): // If this node is elected, that holds until it has heard from the others.
			l.ceilings.record(m.ID, l.machine.Budget().Peak)
		}
	}
}

// lowered reports whether a ceiling keeps the data below their bound.
func lowered(b fsm.Budget) bool { return b.Peak < b.Data }

// peakWithin returns the Budget.Peak that respects all ceilings. limit is the lowest one of the members.
func (l *Limits) peakWithin(peak, limit int64) int64 {
	ceiling := l.lowestCeiling()
	// The commands of an import that are in flight must not be refused. CheckImport holds back the next ones.
	if ceiling >= peak || l.machine.Import() != nil {
		return peak
	}
	step := limit/ceilingSteps + 1
	return min(max((ceiling+step-1)/step, 1)*step, peak) // A Peak of 0 would mean no bound.
}
