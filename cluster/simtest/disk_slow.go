package simtest

import "time"

// SetLatency adds latency to every write, as a throttled volume does. Zero removes it.
func (d *Disk) SetLatency(latency time.Duration) { store(&d.mu, &d.latency, latency) }

// Probe takes as long as SetLatency and Hang make a write take.
func (d *Disk) Probe() {
	if hang := load(&d.mu, &d.hang); hang != nil {
		<-hang
	}
	time.Sleep(load(&d.mu, &d.latency))
}

// throttledDiskFault slows the leader's disk for long enough that it hands over.
func throttledDiskFault(s *Sim) {
	m := s.leaderOrAny()
	m.Disk().SetLatency(s.Between(200*time.Millisecond, 2*time.Second))
	time.Sleep(s.Between(3*time.Second, 8*time.Second))
	m.Disk().SetLatency(0)
}
