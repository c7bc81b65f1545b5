package resp

// Full reports whether maxclients is reached, so that new clients are turned away.
func (s *Server) Full() bool {
	s.life.mu.Lock()
	defer s.life.mu.Unlock()
	return s.full()
}
