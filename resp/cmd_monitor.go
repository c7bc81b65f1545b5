package resp

// monitor does not reply to a client that is already monitoring, as in Redis.
func monitor(c *conn, _ [][]byte) {
	switch {
	case c.Executing:
		c.w.Error("ERR MONITOR isn't allowed for DENY BLOCKING client")
	case !c.Shared.Monitoring.Load():
		c.srv.events.StartMonitor(&c.Session, c)
		c.w.Simple("OK")
	}
}
