package role

// Leadership returns this node's id, that of the leader, and the term. leader is empty unless this node serves as the
// leader, or is in contact with another one.
func (v *View) Leadership() (self, leader string, term uint64) {
	self, leader, term = v.backend.Leadership()
	if v.backend.Leading() {
		return self, self, term
	}
	if up, _ := v.backend.LinkUp(); !up || leader == self { // A node that is elected does not serve at once.
		leader = ""
	}
	return self, leader, term
}
