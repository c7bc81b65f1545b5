package server

// MissingMajority implements resp.Backend.
func (b *backend) MissingMajority() string { return b.majority.Missing() }

// Drained implements resp.Backend.
func (b *backend) Drained(id string) bool {
	m, _ := b.Machine.Member(id)
	return m.Drained
}
