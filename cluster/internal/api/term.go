package api

// Term identifies one period in which a node serves as the leader. Work that sees equal values before and after ran
// within that period. The zero value means that the node does not serve.
type Term struct {
	Number uint64
	Ended  <-chan struct{} // closed when the period ends
}

// Serving reports whether t is a period of leadership.
func (t Term) Serving() bool { return t != Term{} }
