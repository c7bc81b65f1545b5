package simtest

import (
	"time"
)

// ZoneFaults strike all members of one zone at once.
var ZoneFaults = []Fault{
	{"crash a zone", crashZoneFault}, {"isolate a zone", isolateZoneFault}, {"distant zone", distantZoneFault},
}

// randomZone returns the members of one zone, and all others.
func (s *Sim) randomZone() (inside, outside []*Member) {
	zone := s.likelyLeader().Self().Zone
	for _, m := range s.Members() {
		if m.Self().Zone == zone {
			inside = append(inside, m)
		} else {
			outside = append(outside, m)
		}
	}
	return inside, outside
}

func crashZoneFault(s *Sim) {
	inside, _ := s.randomZone()
	s.crash(s.pause, inside...)
}

// impairZone applies impair to all links into and out of a zone, and heals them after a pause.
func (s *Sim) impairZone(impair func(from, to string)) {
	inside, outside := s.randomZone()
	for _, a := range inside {
		for _, b := range outside {
			impair(a.ID, b.ID)
			impair(b.ID, a.ID)
		}
	}
	s.pause()
	s.Net.Heal()
}

func isolateZoneFault(s *Sim) { s.impairZone(s.Net.CutOneWay) }

func distantZoneFault(s *Sim) {
	oneWay := s.Between(5*time.Millisecond, 80*time.Millisecond)
	s.impairZone(func(from, to string) { s.Net.SetLinkDelay(from, to, oneWay) })
}
