package resp

var tipsLatency = []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"}

var latencyCommands = []entry{{
	Spec: containerSpec("server", "latency", "2.8.13", "Reports latency spikes."),
	subs: []entry{
		serverEntry("latency|doctor", 2, adminAnyTime, "2.8.13", latencyDoctor, "Explains the latencies seen.").withTips(tipsLatency...),
		serverEntry("latency|graph event",
			3, adminAnyTime, "2.8.13", latencyGraph, "Draws an event's latencies.").withTips(tipsLatency...),
		serverEntry("latency|help", 2, anyTime, "2.8.13", help("latency"), "Lists the subcommands."),
		serverEntry("latency|histogram [command...]",
			-2, adminAnyTime, "7.0.0", latencyHistogram, "Returns how the times of commands are distributed.").
			withComplexity("O(N) where N is the number of commands").withTips(tipsLatency...),
		serverEntry("latency|history event",
			3, adminAnyTime, "2.8.13", latencyHistory, "Returns an event's latencies.").withTips(tipsLatency...),
		serverEntry("latency|latest", 2, adminAnyTime, "2.8.13", latencyLatest, "Returns every event's last latency.").withTips(tipsLatency...),
		serverEntry("latency|reset [event...]", -2, adminAnyTime, "2.8.13", latencyReset, "Forgets events.").
			withTips("request_policy:all_nodes", "response_policy:all_succeeded"),
	},
}}

func latencyReset(c *conn, args [][]byte) {
	c.w.Int(int64(c.srv.calls.Latency.Reset(stringsOf(args[2:])...)))
}

func latencyHistory(c *conn, args [][]byte) { c.srv.calls.Latency.WriteHistory(c.w, string(args[2])) }

func latencyLatest(c *conn, _ [][]byte) { c.srv.calls.Latency.WriteLatest(c.w) }

func latencyGraph(c *conn, args [][]byte) {
	c.srv.calls.Latency.WriteGraph(c.w, clipText(args[2]), c.srv.now())
}

func latencyDoctor(c *conn, _ [][]byte) {
	c.srv.calls.Latency.WriteDoctor(c.w, c.srv.cfg.Int("latency-monitor-threshold"), c.srv.now())
}

func latencyHistogram(c *conn, args [][]byte) { c.srv.stats.WriteHistograms(c.w, args[2:]) }
