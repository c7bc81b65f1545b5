package resp

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/stats"
)

var tipsLatency = []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"}

var latencyCommands = []entry{{
	Spec: containerSpec("server", "latency", "2.8.13", "Reports latency spikes."),
	subs: []entry{
		serverEntry("latency|doctor", 2, adminAnyTime, "2.8.13", latencyDoctor, "Explains the latencies seen.").withTips(tipsLatency...),
		serverEntry("latency|graph event",
			3, adminAnyTime, "2.8.13", latencyGraph, "Draws an event's latencies.").withTips(tipsLatency...),
		serverEntry("latency|help", 2, anyTime, "2.8.13", help("LATENCY", latencyHelp...), "Lists the subcommands."),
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

var latencyHelp = []string{
	"DOCTOR",
	"    A human-readable report.",
	"GRAPH <event>",
	"    Draws the samples of an event.",
	"HISTOGRAM [<command> ...]",
	"    How many calls of each command took up to so many microseconds.",
	"HISTORY <event>",
	"    The samples of an event: time and milliseconds.",
	"LATEST",
	"    For each event its name, the time and milliseconds of the last sample, and",
	"    the most milliseconds of all.",
	"RESET [<event> ...]",
	"    Forgets the events named, or all.",
}

func latencyHistory(c *conn, args [][]byte) {
	samples, _ := c.srv.latency.History(string(args[2]))
	c.w.Array(len(samples))
	for _, s := range samples {
		c.w.Array(2)
		c.w.Int(s.At)
		c.w.Int(s.Millis)
	}
}

func latencyLatest(c *conn, _ [][]byte) {
	type line struct {
		name    string
		last    stats.LatencySample
		maximum int64
	}
	var lines []line
	for _, name := range c.srv.latency.Names() {
		if samples, maximum := c.srv.latency.History(name); len(samples) > 0 {
			lines = append(lines, line{name, samples[len(samples)-1], maximum})
		}
	}
	c.w.Array(len(lines))
	for _, l := range lines {
		c.w.Array(4)
		c.w.BulkString(l.name)
		c.w.Int(l.last.At)
		c.w.Int(l.last.Millis)
		c.w.Int(l.maximum)
	}
}

func latencyReset(c *conn, args [][]byte) {
	c.w.Int(int64(c.srv.latency.Reset(stringsOf(args[2:])...)))
}

// graphColumns is how many of the newest samples LATENCY GRAPH draws.
const graphColumns = 80

func latencyGraph(c *conn, args [][]byte) {
	event := string(args[2])
	samples, maximum := c.srv.latency.History(event)
	if len(samples) == 0 {
		c.w.Error("ERR No samples available for event '" + clipText(args[2]) + "'")
		return
	}
	samples = samples[max(0, len(samples)-graphColumns):]
	low, high := samples[0].Millis, samples[0].Millis
	for _, s := range samples {
		low, high = min(low, s.Millis), max(high, s.Millis)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s - high %d ms, low %d ms (all time high %d ms)\n", event, high, low, maximum)
	b.WriteString(strings.Repeat("-", graphColumns) + "\n")
	stats.DrawGraph(&b, samples, low, high)
	fmt.Fprintf(&b, "(%s ago to %s ago)\n", ago(c.srv.now(), samples[0]), ago(c.srv.now(), samples[len(samples)-1]))
	c.w.Verbatim("txt", b.String())
}

func ago(now time.Time, s stats.LatencySample) time.Duration {
	return max(now.Sub(time.Unix(s.At, 0)), 0).Truncate(time.Second)
}

// latencyDoctor replies with a report for humans. Its wording is not Redis's.
func latencyDoctor(c *conn, _ [][]byte) {
	s := c.srv
	limit := s.live.latencyMin.Int()
	if limit == 0 {
		c.w.Verbatim("txt", "Latencies are not watched: set latency-monitor-threshold to the number of milliseconds from which an event counts.\n")
		return
	}
	names := s.latency.Names()
	if len(names) == 0 {
		c.w.Verbatim("txt", "No event has taken "+strconv.FormatInt(limit, 10)+" ms or more since the last LATENCY RESET.\n")
		return
	}
	var b strings.Builder
	for _, name := range names {
		samples, maximum := s.latency.History(name)
		if len(samples) == 0 {
			continue
		}
		sum := int64(0)
		for _, smp := range samples {
			sum += smp.Millis
		}
		fmt.Fprintf(&b, "%s: %d seconds with slow events in the last %s, %d ms in the mean, %d ms at worst.\n",
			name, len(samples), ago(s.now(), samples[0]), sum/int64(len(samples)), maximum)
	}
	b.WriteString("\nThe time of a write includes its commit: the disks and the network of a majority of the nodes. Things to look at:\n" +
		"- SLOWLOG GET for the commands (slowlog-log-slower-than should not be above the threshold), LATENCY HISTOGRAM for their spread;\n" +
		"- commands that touch many keys or elements at once: KEYS, large ranges, deletions of large values;\n" +
		"- the disk under the data directory of every node, and the round trip between the nodes (REDOUBT STATUS).\n")
	c.w.Verbatim("txt", b.String())
}

// latencyHistogram replies with the call count and histogram of each command that has been called.
func latencyHistogram(c *conn, args [][]byte) {
	var names []string
	var all [][]stats.HistogramLine
	for _, l := range c.srv.stats.CommandLines() {
		if len(args) > 2 && !namesCommand(args[2:], l.Name) {
			continue
		}
		if lines := stats.HistogramLines(l.Latency); len(lines) > 0 {
			names, all = append(names, l.Name), append(all, lines)
		}
	}
	c.w.Map(len(names))
	for i, lines := range all {
		c.w.BulkString(names[i])
		c.w.Map(2)
		c.w.IntField("calls", int(lines[len(lines)-1].UpTo))
		c.w.BulkString("histogram_usec")
		c.w.Map(len(lines))
		for _, l := range lines {
			c.w.Int(l.Micros)
			c.w.Int(l.UpTo)
		}
	}
}

// namesCommand reports whether names include a command or its container.
func namesCommand(names [][]byte, name string) bool {
	container, _, _ := strings.Cut(name, "|")
	return command.HasWord(names, name) || command.HasWord(names, container)
}
