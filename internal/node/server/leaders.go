package server

// MissingMajority is an optional part of a resp.Backend, by which refusals name their cause.
func (b *backend) MissingMajority() string { return b.majority.Missing() }

// Drained is an optional part of a resp.Backend, by which FAILOVER refuses a target that may not lead.
func (b *backend) Drained(id string) bool {
	m, _ := b.Machine.Member(id)
	return m.Drained
}
