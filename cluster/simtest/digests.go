package simtest

// Digests returns the digests that the state machines have had so far, by index.
func (s *Sim) Digests() map[uint64]string {
	s.checker.mu.Lock()
	defer s.checker.mu.Unlock()
	out := make(map[uint64]string, len(s.checker.digests))
	for index, seen := range s.checker.digests {
		out[index] = seen.sum
	}
	return out
}
