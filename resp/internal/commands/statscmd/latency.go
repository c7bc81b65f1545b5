package statscmd

import (
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

var tipsLatency = []string{commands.Nondeterministic, "request_policy:all_nodes", "response_policy:special"}

// Latency is the table of LATENCY.
var Latency = []commands.Entry[Env]{{
	Spec: commands.Container("server", "latency", "2.8.13", "Reports latency spikes."),
	Subs: []commands.Entry[Env]{
		commands.Server("latency|doctor", 2, commands.AdminAnyTime, "2.8.13", Env.latencyDoctor,
			"Explains the latencies seen.").WithTips(tipsLatency...).As(effect.Operation),
		commands.Server("latency|graph event", 3, commands.AdminAnyTime, "2.8.13", Env.latencyGraph,
			"Draws an event's latencies.").WithTips(tipsLatency...).As(effect.Operation),
		commands.Help[Env]("server", "latency", "2.8.13"),
		commands.Server("latency|histogram [command...]", -2, commands.AdminAnyTime, "7.0.0", Env.latencyHistogram,
			"Returns how the times of commands are distributed.").
			WithComplexity("O(N) where N is the number of commands").WithTips(tipsLatency...).As(effect.Operation),
		commands.Server("latency|history event", 3, commands.AdminAnyTime, "2.8.13", Env.latencyHistory,
			"Returns an event's latencies.").WithTips(tipsLatency...).As(effect.Operation),
		commands.Server("latency|latest", 2, commands.AdminAnyTime, "2.8.13", Env.latencyLatest,
			"Returns every event's last latency.").WithTips(tipsLatency...).As(effect.Operation),
		commands.Server("latency|reset [event...]", -2, commands.AdminAnyTime, "2.8.13", Env.latencyReset,
			"Forgets events.").WithTips("request_policy:all_nodes", "response_policy:all_succeeded").
			As(effect.Operation),
	},
}}

func (e Env) latencyReset(w *wire.Writer, args [][]byte) {
	w.Int(int64(e.Calls.Latency.Reset(commands.Strings(args[2:])...)))
}

func (e Env) latencyHistory(w *wire.Writer, args [][]byte) {
	e.Calls.Latency.WriteHistory(w, string(args[2]))
}

func (e Env) latencyLatest(w *wire.Writer, _ [][]byte) { e.Calls.Latency.WriteLatest(w) }

func (e Env) latencyGraph(w *wire.Writer, args [][]byte) {
	e.Calls.Latency.WriteGraph(w, commands.Clip(args[2]), e.Now())
}

func (e Env) latencyDoctor(w *wire.Writer, _ [][]byte) {
	e.Calls.Latency.WriteDoctor(w, e.Config.Int("latency-monitor-threshold"), e.Now())
}

func (e Env) latencyHistogram(w *wire.Writer, args [][]byte) { e.Counters.WriteHistograms(w, args[2:]) }
