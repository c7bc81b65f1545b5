package simtest

// This file keeps the names of release 0.1.0 for the programs that use them.

import "time"

// Deprecated: Use [OpStart].
type Began = OpStart

// Deprecated: Use [Bare.ApplyAsync].
func (b *Bare) Begin(text string) { b.ApplyAsync(text) }

// Deprecated: Use [Bare.IsLeader].
func (b *Bare) Leads() bool { return b.IsLeader() }

// Deprecated: Use [Sim.InjectFaults].
func (s *Sim) Trouble(d time.Duration, lists ...[]Fault) { s.InjectFaults(d, lists...) }

// Note adds an event to the trace that a failed test prints.
//
// Deprecated: Use the log of the test.
func (s *Sim) Note(format string, args ...any) { s.trace.add(format, args...) }

// Ended reports whether the write has completed, without waiting.
//
// Deprecated: Use [Pending.CompletesWithin].
func (w *Pending) Ended() bool { return w.proc == nil || len(w.prop.Done) > 0 || w.proc.killed() }
