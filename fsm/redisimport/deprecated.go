package redisimport

// This file keeps the names of release 0.1.0 for the programs that use them.

// Deprecated: Use [Batch.AddCall].
func (u *Batch) Take(c *Call) error { return u.AddCall(c) }

// Deprecated: Use [Batch.Complete].
func (u *Batch) Whole() bool { return u.Complete() }

// Deprecated: Use [CommandReader.StartOffset].
func (c *CommandReader) Begun() int64 { return c.StartOffset() }
