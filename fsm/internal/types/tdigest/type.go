package tdigest

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

// Type describes t-digests to the state machine.
var Type = &datatype.Type{
	Values: values, Commands: commands, Module: sketch.Module, Import: importDigest, View: sketch.InfoView("TDIGEST.INFO"),
}

var group = sketch.Group{Name: "tdigest", Since: "2.4.0"}

const estimating = "O(C*log(C)) for compression C, and O(log(C)) for each argument"

var commands = []engine.Command{
	group.Write("tdigest.create key [COMPRESSION compression:integer]", -2, command.DenyOOM|command.Fast, create,
		"Creates an empty t-digest.", "O(1)"),
	group.Write("tdigest.reset key", 2, command.DenyOOM|command.Fast, reset, "Empties a t-digest.", "O(1)"),
	group.Write("tdigest.add key value:double...", -3, command.DenyOOM, add,
		"Adds values to a t-digest.", "O(log(C)) for each value on average, with compression C").Amplifying(),
	group.Merge("tdigest.merge destination numkeys source:key... [COMPRESSION compression:integer] [OVERRIDE]", merge,
		"Adds the values of several t-digests to another.", "O(K*C*log(C)) for K digests with compression C"),
	group.Read("tdigest.min key", 2, command.Fast, minimum, "Returns the lowest value.", "O(1)"),
	group.Read("tdigest.max key", 2, command.Fast, maximum, "Returns the highest value.", "O(1)"),
	group.Read("tdigest.quantile key quantile:double...", -3, command.Fast, quantile,
		"Estimates the values below which given fractions of all values lie.", estimating),
	group.Read("tdigest.cdf key value:double...", -3, command.Fast, cdf,
		"Estimates the fractions of all values that lie below given ones.", estimating),
	group.Read("tdigest.rank key value:double...", -3, command.Fast, rank(false),
		"Estimates how many values lie below given ones.", estimating),
	group.Read("tdigest.revrank key value:double...", -3, command.Fast, rank(true),
		"Estimates how many values lie above given ones.", estimating),
	group.Read("tdigest.byrank key rank:integer...", -3, command.Fast, byRank(false),
		"Estimates the values with given ranks, counted from the lowest.", estimating),
	group.Read("tdigest.byrevrank key rank:integer...", -3, command.Fast, byRank(true),
		"Estimates the values with given ranks, counted from the highest.", estimating),
	group.Read("tdigest.trimmed_mean key low_cut_quantile:double high_cut_quantile:double", 4, 0, trimmedMean,
		"Estimates the mean of the values between two quantiles.", "O(C*log(C)) for compression C"),
	group.Read("tdigest.info key", 2, command.Fast, info, "Describes a t-digest.", "O(1)"),
}

const (
	errPrefix   = "ERR T-Digest: "
	errAbsent   = errPrefix + "key does not exist"
	errOverflow = errPrefix + "overflow detected"
	errKeyword  = errPrefix + "wrong keyword"
)

const (
	// sortSteps is a centroid's share of the work of a compression.
	sortSteps = 30
	// compressBytes is a centroid's share of the memory of a compression or a summary.
	compressBytes = 2 * centroidBytes
)

func (d *digest) compressionSteps() int64 {
	if d.buffered == 0 {
		return int64(d.nodes())
	}
	return int64(d.nodes()) * sortSteps
}

// affordCompression charges for compressing a digest, and for other steps.
func (d *digest) affordCompression(tx *engine.Tx, steps int64, r command.Reply) bool {
	return sketch.Afford(tx, d.compressionSteps()+steps, r) && tx.Borrow(d.nodes()*compressBytes, r)
}

// affordSummary charges like affordCompression, and returns the summary or nil. A remembered summary is charged in
// full, because other nodes may have to compute theirs, but it does not make a read a long one.
func (d *digest) affordSummary(tx *engine.Tx, steps int64, r command.Reply) *summary {
	known, charged := d.remembered(), d.compressionSteps()+steps
	if !known.covers(d) {
		steps = charged
	}
	if !sketch.Charge(tx, charged, r) || !tx.Afford(int(steps)) || !tx.Borrow(d.nodes()*compressBytes, r) {
		return nil
	}
	return d.summary(known)
}
