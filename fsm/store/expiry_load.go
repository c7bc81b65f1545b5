package store

// BeginLoad makes it cheaper to fill an empty keyspace with many keys that expire. No other goroutine may use the
// keyspace before EndLoad.
func (ks *Keyspace) BeginLoad() { ks.Deadlines.entries.BeginLoad() }

// EndLoad indexes the deadlines that were put since BeginLoad, if that was called.
func (ks *Keyspace) EndLoad() { ks.Deadlines.entries.EndLoad() }
