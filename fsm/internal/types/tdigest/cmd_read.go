package tdigest

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

// replyDouble replies with one NaN for all, because processors differ in the bits of those that they compute, and a
// script can store the bits.
func replyDouble(x float64, r command.Reply) {
	if math.IsNaN(x) {
		x = math.NaN()
	}
	r.Double(x)
}

func minimum(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, d, ok := sketch.Find[*digest](tx, c.Args[1], errAbsent, r); ok {
		replyDouble(d.unlessEmpty(d.min), r)
	}
}

func maximum(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, d, ok := sketch.Find[*digest](tx, c.Args[1], errAbsent, r); ok {
		replyDouble(d.unlessEmpty(d.max), r)
	}
}

func (d *digest) unlessEmpty(x float64) float64 {
	if d.nodes() == 0 {
		return math.NaN()
	}
	return x
}

// parser returns the number in an argument, or the text of an error without its prefix.
type parser func(arg []byte) (x float64, problem string)

func floatParser(what string) parser {
	return func(arg []byte) (float64, string) {
		if x, ok := sketch.ParseFloat(arg); ok {
			return x, ""
		}
		return 0, "error parsing " + what
	}
}

func parseQuantile(arg []byte) (q float64, problem string) {
	q, problem = floatParser("quantile")(arg)
	if q < 0 || q > 1 {
		problem = "quantile should be in [0,1]"
	}
	return q, problem
}

func parseRank(arg []byte) (rank float64, problem string) {
	switch n, ok := command.ParseInt(arg); {
	case !ok:
		return 0, "error parsing rank"
	case n < 0:
		return 0, "rank needs to be non negative"
	default:
		return float64(n), ""
	}
}

// estimateSteps is the work of parsing an argument and of searching the centroids for it.
const estimateSteps = 20

// estimateEach replies with an array, in which answer writes an element for each argument after the key.
func estimateEach(tx *engine.Tx, c *command.Call, parse parser, answer func(s *summary, x float64), r command.Reply) {
	_, d, ok := sketch.Find[*digest](tx, c.Args[1], errAbsent, r)
	if !ok {
		return
	}
	numbers := make([]float64, len(c.Args)-2)
	for i, arg := range c.Args[2:] {
		x, problem := parse(arg)
		if problem != "" {
			r.Error(errPrefix + problem)
			return
		}
		numbers[i] = x
	}
	s := d.affordSummary(tx, int64(len(numbers))*estimateSteps, r)
	if s == nil {
		return
	}
	r.Array(len(numbers))
	for _, x := range numbers {
		answer(s, x)
	}
}

func quantile(tx *engine.Tx, c *command.Call, r command.Reply) {
	estimateEach(tx, c, parseQuantile, func(s *summary, q float64) { replyDouble(s.quantile(q), r) }, r)
}

func cdf(tx *engine.Tx, c *command.Call, r command.Reply) {
	estimateEach(tx, c, floatParser("cdf"), func(s *summary, x float64) { replyDouble(s.cdf(x), r) }, r)
}

func rank(reverse bool) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		estimateEach(tx, c, floatParser("value"), func(s *summary, x float64) { r.Int(s.rank(x, reverse)) }, r)
	}
}

func byRank(reverse bool) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		estimateEach(tx, c, parseRank, func(s *summary, n float64) { replyDouble(s.byRank(n, reverse), r) }, r)
	}
}

func trimmedMean(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, d, ok := sketch.Find[*digest](tx, c.Args[1], errAbsent, r)
	if !ok {
		return
	}
	low, lowOK := sketch.ParseFloat(c.Args[2])
	high, highOK := sketch.ParseFloat(c.Args[3])
	switch {
	case !lowOK:
		r.Error(errPrefix + "error parsing low_cut_percentile")
	case !highOK:
		r.Error(errPrefix + "error parsing high_cut_percentile")
	case min(low, high) < 0 || max(low, high) > 1:
		r.Error(errPrefix + "low_cut_percentile and high_cut_percentile should be in [0,1]")
	case low >= high:
		r.Error(errPrefix + "low_cut_percentile should be lower than high_cut_percentile")
	default:
		if s := d.affordSummary(tx, 0, r); s != nil && tx.Afford(len(s.centroids)) {
			replyDouble(s.trimmedMean(low, high), r)
		}
	}
}

func info(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, d, ok := sketch.Find[*digest](tx, c.Args[1], errAbsent, r)
	if !ok {
		return
	}
	all := []sketch.Property{
		{Name: "Compression", Value: int64(d.compression)},
		{Name: "Capacity", Value: int64(d.capacity())},
		{Name: "Merged nodes", Value: int64(len(d.merged))},
		{Name: "Unmerged nodes", Value: int64(d.buffered)},
		{Name: "Merged weight", Value: int64(d.mergedWeight)},
		{Name: "Unmerged weight", Value: int64(d.bufferedWeight)},
		{Name: "Observations", Value: int64(d.weight())},
		{Name: "Total compressions", Value: int64(d.compressions)},
		{Name: "Memory usage", Value: int64(80 + centroidBytes*d.capacity())}, // what the digest would take in Redis
	}
	r.Map(len(all))
	sketch.ReplyProperties(r, all)
}
