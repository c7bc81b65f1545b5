package resp

// Throttled counts the clients whose writes are held back.
func (s *Server) Throttled() int { return s.memory.Inflow.Waiting() }

// ScriptRunning reports whether a script has been running as a read for some milliseconds.
func (s *Server) ScriptRunning() bool { return s.scripts.Running() }

// LargeReads counts those that run, pause or wait.
func (s *Server) LargeReads() int { return s.memory.LongReads.Large() }
