package stats

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// WriteHistory writes the reply of LATENCY HISTORY.
func (m *LatencyMonitor) WriteHistory(w *wire.Writer, event string) {
	samples, _ := m.History(event)
	w.Array(len(samples))
	for _, s := range samples {
		w.Array(2)
		w.Int(s.At)
		w.Int(s.Millis)
	}
}

// WriteLatest writes the reply of LATENCY LATEST.
func (m *LatencyMonitor) WriteLatest(w *wire.Writer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w.Array(len(m.events))
	for _, name := range slices.Sorted(maps.Keys(m.events)) {
		e := m.events[name]
		last := e.samples[len(e.samples)-1]
		w.Array(4)
		w.BulkString(name)
		w.Int(last.At)
		w.Int(last.Millis)
		w.Int(e.maximum)
	}
}

// graphColumns is how many of the newest samples LATENCY GRAPH draws.
const graphColumns = 80

// WriteGraph writes the reply of LATENCY GRAPH.
func (m *LatencyMonitor) WriteGraph(w *wire.Writer, event string, now time.Time) {
	samples, maximum := m.History(event)
	if len(samples) == 0 {
		w.Error("ERR No samples available for event '" + event + "'")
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
	drawGraph(&b, samples, low, high)
	fmt.Fprintf(&b, "(%s ago to %s ago)\n", ago(now, samples[0]), ago(now, samples[len(samples)-1]))
	w.Verbatim("txt", b.String())
}

func ago(now time.Time, s latencySample) time.Duration {
	return max(now.Sub(time.Unix(s.At, 0)), 0).Truncate(time.Second)
}

// WriteDoctor writes the reply of LATENCY DOCTOR.
func (m *LatencyMonitor) WriteDoctor(w *wire.Writer, limit int64, now time.Time) {
	if limit == 0 {
		w.Verbatim("txt", "Latency monitoring is disabled. Set latency-monitor-threshold, in milliseconds, to enable it.\n")
		return
	}
	names := m.Names()
	if len(names) == 0 {
		w.Verbatim("txt", "No event has taken "+strconv.FormatInt(limit, 10)+" ms or more since the last LATENCY RESET.\n")
		return
	}
	var b strings.Builder
	for _, name := range names {
		samples, maximum := m.History(name)
		if len(samples) == 0 {
			continue
		}
		sum := int64(0)
		for _, smp := range samples {
			sum += smp.Millis
		}
		fmt.Fprintf(&b, "%s: %d seconds with slow events in the last %s, %d ms on average, %d ms at worst.\n",
			name, len(samples), ago(now, samples[0]), sum/int64(len(samples)), maximum)
	}
	b.WriteString("\nThe time of a write includes its commit: the disks and the network of a majority of the nodes. Things to look at:\n" +
		"- SLOWLOG GET for the commands (slowlog-log-slower-than should not be above the threshold), LATENCY HISTOGRAM for their spread;\n" +
		"- commands that touch many keys or elements at once: KEYS, large ranges, deletions of large values;\n" +
		"- the disk under the data directory of every node, and the round trip between the nodes (redoubt top).\n")
	w.Verbatim("txt", b.String())
}

// WriteHistograms writes the call count and histogram of each command that has been called, or only of the named ones.
func (s *Counters) WriteHistograms(w *wire.Writer, only [][]byte) {
	var names []string
	var all [][]histogramLine
	for _, l := range s.CommandLines() {
		if len(only) > 0 && !namesCommand(only, l.Name) {
			continue
		}
		if lines := histogramLines(l.Latency); len(lines) > 0 {
			names, all = append(names, l.Name), append(all, lines)
		}
	}
	w.Map(len(names))
	for i, lines := range all {
		w.BulkString(names[i])
		w.Map(2)
		w.IntField("calls", int(lines[len(lines)-1].UpTo))
		w.BulkString("histogram_usec")
		w.Map(len(lines))
		for _, l := range lines {
			w.Int(l.Micros)
			w.Int(l.UpTo)
		}
	}
}

// namesCommand reports whether names include a command or its container.
func namesCommand(names [][]byte, name string) bool {
	container, _, _ := strings.Cut(name, "|")
	return command.HasWord(names, name) || command.HasWord(names, container)
}

// graphRows is the height of the graph in lines.
const graphRows = 4

// drawGraph draws a column for each sample: '|' is two halves of a row, '_' one. The lowest sample shows one half.
func drawGraph(b *strings.Builder, samples []latencySample, low, high int64) {
	span := max(high-low, 1)
	for row := graphRows - 1; row >= 0; row-- {
		line := make([]byte, len(samples))
		for i, s := range samples {
			height := 1 + (s.Millis-low)*(2*graphRows-1)/span
			switch above := height - int64(2*row); {
			case above >= 2:
				line[i] = '|'
			case above == 1:
				line[i] = '_'
			default:
				line[i] = ' '
			}
		}
		b.WriteString(strings.TrimRight(string(line), " ") + "\n")
	}
}
