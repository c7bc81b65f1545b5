package hotkeys

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// ParseOptions parses the arguments of HOTKEYS START. cluster is set in cluster mode.
func ParseOptions(args [][]byte, cluster bool) (Options, string) {
	o := Options{Count: 10, Sample: 1}
	rest, errText := parseMetrics(&o, args)
	for errText == "" && len(rest) > 0 {
		rest, errText = parseOption(&o, rest, cluster)
	}
	return o, errText
}

func parseMetrics(o *Options, args [][]byte) (rest [][]byte, errText string) {
	if len(args) < 2 || !command.IsWord(args[0], "metrics") {
		return nil, "ERR METRICS parameter is required"
	}
	n, ok := wire.IntInRange(args[1], 1, 2)
	args = args[2:]
	if !ok {
		return nil, "ERR METRICS count must be > 0 and <= 2"
	}
	if len(args) < n {
		return nil, "ERR METRICS count does not match number of metric types provided"
	}
	o.CPU, o.Net = command.HasWord(args[:n], "cpu"), command.HasWord(args[:n], "net")
	switch {
	case !o.CPU && !o.Net:
		errText = "ERR METRICS no valid metrics passed. Supported: CPU|NET"
	case n == 2 && bytes.EqualFold(args[0], args[1]):
		errText = "ERR METRICS " + strings.ToUpper(string(args[0])) + " defined more than once!"
	}
	return args[n:], errText
}

func parseOption(o *Options, args [][]byte, cluster bool) (rest [][]byte, errText string) {
	if len(args) < 2 {
		return nil, command.ErrSyntax
	}
	number := func(lo, hi int, otherwise string) int {
		n, ok := wire.IntInRange(args[1], lo, hi)
		if !ok {
			errText = otherwise
		}
		return n
	}
	switch {
	case command.IsWord(args[0], "count"):
		o.Count = number(1, 64, "ERR COUNT must be between 1 and 64")
	case command.IsWord(args[0], "duration"): // Redis 8.8 refuses the 0 that it documents; later versions take it
		o.Duration = time.Second * time.Duration(number(0, 1e6, "ERR DURATION must be between 0 and 1000000"))
	case command.IsWord(args[0], "sample"):
		o.Sample = number(1, math.MaxInt32, "ERR SAMPLE ratio must be positive")
	case !command.IsWord(args[0], "slots"):
		errText = command.ErrSyntax
	case !cluster:
		errText = "ERR SLOTS parameter cannot be used in non-cluster mode"
	case o.Slots != nil:
		errText = "ERR SLOTS parameter already specified"
	default:
		if n := number(1, slots.Count, "ERR SLOTS count must be between 1 and 16384"); errText == "" {
			o.Slots, errText = parseSlots(args[2:], n)
			args = args[len(o.Slots):]
		}
	}
	return args[2:], errText
}

// parseSlots reads n distinct slots and sorts them.
func parseSlots(args [][]byte, n int) (chosen []int, errText string) {
	if len(args) < n {
		return nil, "ERR not enough slot numbers provided"
	}
	for _, arg := range args[:n] {
		slot, ok := wire.IntInRange(arg, 0, slots.Count-1)
		if !ok {
			return nil, topology.ErrInvalidSlot
		}
		chosen = append(chosen, slot)
	}
	slices.Sort(chosen)
	if len(slices.Compact(chosen)) < n {
		return nil, "ERR duplicate slot number"
	}
	return chosen, ""
}

// Write writes the reply to HOTKEYS GET.
func (r *Report) Write(w *wire.Writer) {
	d := wire.Fields{W: w}
	number := func(shown bool, name string, n int64) {
		if shown {
			d.Add(name, func() { w.Int(n) })
		}
	}
	selected, sampled := r.Slots != nil, r.Slots != nil && r.Sample > 1
	number(r.Active, "tracking-active", 1)
	number(!r.Active, "tracking-active", 0)
	number(true, "sample-ratio", int64(r.Sample))
	d.Add("selected-slots", func() { writeSlotRanges(w, r.Slots) })
	number(sampled, "sampled-commands-selected-slots-us", r.Sampled.Time.Microseconds())
	number(selected, "all-commands-selected-slots-us", r.Selected.Time.Microseconds())
	number(true, "all-commands-all-slots-us", r.All.Time.Microseconds())
	number(sampled, "net-bytes-sampled-commands-selected-slots", r.Sampled.Bytes)
	number(selected, "net-bytes-all-commands-selected-slots", r.Selected.Bytes)
	number(true, "net-bytes-all-commands-all-slots", r.All.Bytes)
	number(true, "collection-start-time-unix-ms", r.Start.Wall.UnixMilli())
	number(true, "collection-duration-ms", r.End.Wall.Sub(r.Start.Wall).Milliseconds())
	number(r.CPU, "total-cpu-time-user-ms", (r.End.User - r.Start.User).Milliseconds())
	number(r.CPU, "total-cpu-time-sys-ms", (r.End.Sys - r.Start.Sys).Milliseconds())
	number(r.Net, "total-net-bytes", r.Sampled.Bytes)
	if r.CPU {
		d.Add("by-cpu-time-us", func() { writeHotKeys(w, r.ByTime, int64(time.Microsecond)) })
	}
	if r.Net {
		d.Add("by-net-bytes", func() { writeHotKeys(w, r.ByBytes, 1) })
	}
	w.Array(1)
	d.Write()
}

func writeHotKeys(w *wire.Writer, keys []Key, unit int64) {
	w.Array(2 * len(keys))
	for _, k := range keys {
		w.BulkString(k.Name)
		w.Int(k.Weight / unit)
	}
}

// writeSlotRanges writes each run of ascending slots as its first and last one, or its only one. nil is all slots.
func writeSlotRanges(w *wire.Writer, chosen []int) {
	var runs [][]int
	if chosen == nil {
		runs = [][]int{{0, slots.Count - 1}}
	}
	for i, slot := range chosen {
		if last := len(runs) - 1; i > 0 && slot == chosen[i-1]+1 {
			runs[last] = append(runs[last][:1], slot)
		} else {
			runs = append(runs, []int{slot})
		}
	}
	w.Array(len(runs))
	for _, run := range runs {
		w.Array(len(run))
		for _, slot := range run {
			w.Int(int64(slot))
		}
	}
}
