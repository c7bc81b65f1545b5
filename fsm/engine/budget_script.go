package engine

// PinRoom returns how much more Pin would grant under a limit.
func (tx *Tx) PinRoom() int64 {
	b := &tx.budget
	return max(b.limit/workingShare-b.working(), tx.Room())
}

// UnpinGarbage releases a part of what Pin has charged for.
func (tx *Tx) UnpinGarbage(bytes int64) {
	tx.budget.pinned -= bytes
	tx.budget.post()
}
