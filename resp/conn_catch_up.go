package resp

// CatchUp implements pubsubcmd.Client. One round covers all commands that had arrived when it began, so a library that
// renews thousands of subscriptions in a pipeline does not wait for each.
func (v connView) CatchUp() {
	received := v.sock.BytesIn.Load()
	if received == v.sock.CaughtUpAt {
		return
	}
	if v.srv.backend.Leading() {
		v.srv.backend.QuorumMember().AwaitVouched()
	} else {
		v.srv.users.CatchUp(&v.Session)
	}
	v.sock.CaughtUpAt = received
}
