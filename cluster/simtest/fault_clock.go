package simtest

import "time"

// clockSkewMax bounds the skew that clock faults introduce.
const clockSkewMax = 10 * time.Second

func (s *Sim) randomSkew() time.Duration { return s.Between(-clockSkewMax, clockSkewMax) }

// clockFault skews the clock of a random member.
func clockFault(s *Sim) {
	s.randomMember().Clock.Set(s.randomSkew())
	s.pause()
}

// clocksFault skews all clocks independently.
func clocksFault(s *Sim) {
	for _, m := range s.Members() {
		m.Clock.Set(s.randomSkew())
	}
	s.pause()
}

// oneClockFault skews a single clock, usually the leader's, and then corrects it.
func oneClockFault(s *Sim) {
	m := s.likelyLeader()
	m.Clock.Set(s.randomSkew())
	if s.Rand(2) == 0 {
		time.Sleep(500 * time.Millisecond)
	} else {
		time.Sleep(s.Between(0, 15*time.Second))
	}
	m.Clock.Set(0)
	time.Sleep(ClockBound) // two skewed clocks within one sample would be a majority of three
}

// ClockBound is how far log time may deviate from true time while a majority of the voters' clocks is correct. It
// allows for message delays and for a new leader to sample the other clocks.
const ClockBound = 500 * time.Millisecond

// WaitLogTime waits for log time to converge after all clocks have been corrected. Log time that is ahead runs at half
// speed until then.
func (s *Sim) WaitLogTime() {
	s.T.Helper()
	s.WaitFor("log time to be right", 3*clockSkewMax+30*time.Second, func() bool {
		_, n := s.leaderNode()
		return n != nil && time.Until(time.UnixMilli(n.LogTime())).Abs() <= ClockBound
	})
}

// checkClock records when the only voter has a fast clock, since that clock is then a majority by itself.
func (s *Sim) checkClock(p *process) {
	if voters, _ := p.node.Suffrage(); voters == 1 && p.m.Clock.Offset() > 0 {
		store(&s.mu, &s.soleVoterAheadAt, time.Now())
	}
}

// SoleVoterWasAhead reports whether a sole voter had a fast clock so recently that log time may still be ahead.
func (s *Sim) SoleVoterWasAhead() bool {
	return time.Since(load(&s.mu, &s.soleVoterAheadAt)) < 2*time.Minute
}
