package zones

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
)

const (
	// checkPeriod is the time between two looks at the candidates.
	checkPeriod = 500 * time.Millisecond
	// A candidate must have been fit for holdMin. The time doubles with each transfer that this node has tried within
	// memory, so that a candidate that keeps failing as the leader soon stops costing a pause each time.
	holdMin      = 2 * time.Second
	doublingsMax = 7
	memory       = 10 * time.Minute
)

// Host is the node that may lead.
type Host interface {
	Leading() bool
	// Self returns the node's own record, and VoterRecords those of the other voters.
	Self() fsm.Member
	VoterRecords() []fsm.Member
	// Fit asks the members, and returns those of ids that have caught up, have a good disk and are not stopping.
	Fit(ids []string) []string
	TransferLeadership(ctx context.Context, id string) error
}

// Steward moves leadership to the best zone of leader-zones that has a fit voter. It belongs to one goroutine.
type Steward struct {
	host Host
	log  *slog.Logger

	checkedAt time.Time
	fitSince  map[string]time.Time
	tried     []time.Time
}

// NewSteward returns a Steward, whose Check must be called several times a second.
func NewSteward(host Host, log *slog.Logger) *Steward { return &Steward{host: host, log: log} }

// Check transfers leadership if a better member has been fit for long enough. It may block for that time.
func (s *Steward) Check() {
	self := s.host.Self()
	if self.LeaderZones == "" || !s.host.Leading() {
		s.fitSince = nil
		return
	}
	if time.Since(s.checkedAt) < checkPeriod {
		return
	}
	s.checkedAt = time.Now()
	id := s.steadiest(betterThan(self, s.host.VoterRecords()))
	if id == "" {
		return
	}
	s.fitSince, s.tried = nil, append(s.tried, time.Now())
	s.log.Info("transferring leadership to a node that leader-zones prefers", "to", id)
	ctx, cancel := context.WithTimeout(context.Background(), api.AdminTimeout)
	defer cancel()
	if err := s.host.TransferLeadership(ctx, id); err != nil {
		s.log.Warn("leadership transfer failed", "err", err)
	}
}

// betterThan returns the voters that suit better than the leader, the best first. One with another list of zones is
// left out, because it might hand leadership back.
func betterThan(self fsm.Member, voters []fsm.Member) (ids []string) {
	rank := func(m fsm.Member) int { return Rank(self.LeaderZones, m) }
	slices.SortStableFunc(voters, func(a, b fsm.Member) int { return rank(a) - rank(b) })
	for _, m := range voters {
		agrees := m.LeaderZones == "" || m.LeaderZones == self.LeaderZones
		if rank(m) < min(rank(self), rankAvoidsLead) && agrees && !m.Drained && !m.Standby {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// steadiest returns the first of the candidates that has been fit at every check of the holding time, or "".
func (s *Steward) steadiest(candidates []string) (best string) {
	before := s.fitSince
	s.fitSince = nil
	if len(candidates) == 0 {
		return ""
	}
	s.fitSince = make(map[string]time.Time)
	s.tried = slices.DeleteFunc(s.tried, func(at time.Time) bool { return time.Since(at) > memory })
	hold := holdMin << min(len(s.tried), doublingsMax)
	for _, id := range s.host.Fit(candidates) {
		since, was := before[id]
		if !was {
			since = time.Now()
		}
		s.fitSince[id] = since
		if best == "" && time.Since(since) >= hold {
			best = id
		}
	}
	return best
}
