package simtest

import (
	"slices"
	"sync"
	"time"
)

// Fault is one kind of fault. Run injects it, keeps it for a while, and undoes it.
type Fault struct {
	Name string
	Run  func(s *Sim)
}

// A cluster must survive all of these faults without losing data. Faults from different lists run concurrently.
var (
	LinkFaults = []Fault{
		{"crash", crashFault}, {"crash the leader", crashLeaderFault}, {"crash a majority", crashMajorityFault},
		{"crash all", crashAllFault}, {"long absence", absenceFault},
		{"isolate", isolateFault}, {"isolate the leader", isolateLeaderFault}, {"halve", partitionFault}, {"ring", ringFault},
		{"cut one way", cutOneWayFault}, {"lose messages", lossFault}, {"duplicate messages", duplicateFault},
		{"slow network", slowNetworkFault}, {"slow links", slowLinksFault},
	}
	NodeFaults = []Fault{
		{"transfer", transferFault}, {"takeover", takeoverFault}, {"drain", drainFault},
		{"snapshot", snapshotFault}, {"snapshot storm", snapshotStormFault},
		{"slow applier", slowApplierFault}, {"large entries", largeEntriesFault},
		{"slow disk", slowDiskFault}, {"disk hiccup", hangFault}, {"disk stall", stallFault}, {"disk failure", diskFailureFault},
		{"throttled disk", throttledDiskFault},
	}
	// OneClock keeps a majority of the clocks correct, and AllClocks does not.
	OneClock     = []Fault{{"one clock", oneClockFault}}
	AllClocks    = []Fault{{"clock jump", clockFault}, {"clocks differ", clocksFault}}
	MemberFaults = []Fault{
		{"join", joinFault}, {"remove and rejoin", rejoinFault}, {"demote", demoteFault}, {"move", moveFault},
		{"roll", rollFault}, {"replace", replaceFault}, {"swap addresses", swapFault}, {"clone", cloneFault},
		{"outgrow a lease", (*Sim).OutgrowLease}, {"late TimeoutNow", lateTimeoutNowFault},
		{"old copy", oldCopyFault},
	}
	// SteadyFaults keep the leader up and connected, so they must not cause a leader change. See RequireStableLeader.
	SteadyFaults = []Fault{
		{"large entries", largeEntriesFault}, {"slow applier", slowApplierFault}, {"snapshot", snapshotFault}, {"snapshot storm", snapshotStormFault},
		{"duplicate messages", duplicateFault},
		{"crash a follower", crashFollowerFault}, {"isolate a follower", isolateFollowerFault},
	}
)

// exclusiveFaults never overlap, which keeps a clone's original reachable; see cloneFault.
var exclusiveFaults = []string{
	"clone", "long absence", "isolate", "isolate the leader", "halve", "ring", "cut one way", "lose messages", "slow network", "slow links",
	"outgrow a lease",
}

// InjectFaults injects random faults for d, one at a time from each list and all lists concurrently. It then calls
// HealAll.
func (s *Sim) InjectFaults(d time.Duration, lists ...[]Fault) {
	end, exclusive := time.Now().Add(d), make(chan struct{}, 1)
	var wg sync.WaitGroup
	for _, faults := range lists {
		wg.Go(func() {
			for time.Now().Before(end) {
				f := faults[s.Rand(len(faults))]
				if slices.Contains(exclusiveFaults, f.Name) {
					exclusive <- struct{}{}
					s.fault(f)
					<-exclusive
				} else {
					s.fault(f)
				}
				time.Sleep(s.Between(0, time.Second))
			}
		})
	}
	wg.Wait()
	s.HealAll()
}

func (s *Sim) fault(f Fault) {
	if s.opts.OnFault != nil {
		s.opts.OnFault(f.Name)
	}
	s.trace.add("fault: %s", f.Name)
	f.Run(s)
	s.trace.add("over: %s", f.Name)
}

// HealAll undoes every fault and starts every member that is down.
func (s *Sim) HealAll() {
	s.T.Helper()
	s.trace.add("everything is healed")
	s.Net.Heal()
	s.Net.SetLoss(0)
	s.Net.SetDuplicates(0)
	s.Net.SetRate(0)
	s.Net.SetDelay(delayMinDefault, delayMaxDefault)
	for _, m := range s.Members() {
		m.Clock.Set(0)
		m.Disk().Unhang()
		m.Disk().SetDelay(0)
		m.Disk().SetRate(0)
		m.Disk().SetLatency(0)
		m.SlowApplier(0)
		s.withLifecycleLock(m, func() { s.ensureStarted(m) })
	}
}

// withLifecycleLock runs f while no other fault can start, stop or wipe m.
func (s *Sim) withLifecycleLock(m *Member, f func()) {
	m.lifecycle <- struct{}{}
	defer func() { <-m.lifecycle }()
	f()
}

// startTries bounds the attempts to start a node whose disk keeps failing.
const startTries = 5

// ensureStarted starts m if it is down. The caller must hold its lifecycle lock.
func (s *Sim) ensureStarted(m *Member) {
	for try := 1; m.Node() == nil && !m.retired; try++ {
		failing := m.Disk()
		err := m.TryStart()
		switch {
		case err == nil:
			return
		case !failing.HasFailed() || try == startTries:
			s.Violation("%s does not start: %v", m.ID, err)
			return
		}
		s.trace.add("%s does not start: %v", m.ID, err)
		s.pause()
	}
}

// supervise restarts a process that exited by itself, after a random delay.
func (s *Sim) supervise(m *Member) {
	if sleep(s.Between(100*time.Millisecond, 3*time.Second), nil, s.done) == nil {
		s.withLifecycleLock(m, func() {
			if !s.closed() {
				s.ensureStarted(m)
			}
			if s.closed() { // the Sim was closed during the start and has missed this process
				m.Crash()
			}
		})
	}
}

func (s *Sim) closed() bool { return isClosed(s.done) }

func (s *Sim) randomMember() *Member {
	all := s.Members()
	return all[s.Rand(len(all))]
}

// follower returns a random follower, or nil if there is no leader.
func (s *Sim) follower() *Member {
	l := s.Leader()
	for _, m := range s.shuffled() {
		if l != nil && m != l {
			return m
		}
	}
	return nil
}

func (s *Sim) leaderOrAny() *Member {
	if l := s.Leader(); l != nil {
		return l
	}
	return s.randomMember()
}

// likelyLeader returns the leader two times out of three, and a random member otherwise.
func (s *Sim) likelyLeader() *Member {
	if m := s.leaderOrAny(); s.Rand(3) != 0 {
		return m
	}
	return s.randomMember()
}

func (s *Sim) pause() { time.Sleep(s.Between(50*time.Millisecond, 3*time.Second)) }

func (s *Sim) shuffled() []*Member {
	all := s.Members()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}
