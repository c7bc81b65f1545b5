package engine

// HasLevel reports whether the cluster has reached a level. Until it has, a new option of an old command must fail
// with the very error that older builds give, because a script can store that text.
func (tx *Tx) HasLevel(level uint32) bool { return tx.State.Level >= level }
