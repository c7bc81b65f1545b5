// Package seriesinfo has what the state machine, the server and the tools all know of time series (ADR 69).
package seriesinfo

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	// Module is the name in MODULE LIST, and the ACL category.
	Module = "timeseries"
	// TypeName is the reply of TYPE.
	TypeName = "TSDB-TYPE"
)

// Links are the ends of rules that a series has.
type Links struct {
	// Source is nil unless a rule writes to the series.
	Source *string
	Rules  []Rule
}

// Rule is a compaction rule as TS.INFO describes it.
type Rule struct {
	Destination, Aggregation string
	Duration, Alignment      int64
}

// Default is a setting of Redis that is a constant here, because nodes with different values would diverge.
type Default struct {
	Name, Doc string
	// Values are the spellings of the constant.
	Values []string
}

// Defaults has all settings that affect what a command does.
var Defaults = []Default{
	{"ts-chunk-size-bytes", "chunk size of a new time series", []string{"4096"}},
	{"ts-compaction-policy", "rules of a new time series", []string{""}},
	{"ts-duplicate-policy", "duplicate policy of a new time series", []string{"block", "BLOCK"}},
	{"ts-encoding", "encoding of a new time series", []string{"compressed", "COMPRESSED"}},
	{"ts-ignore-max-time-diff", "time within which a new time series ignores similar samples", []string{"0"}},
	{"ts-ignore-max-val-diff", "difference up to which samples are similar", []string{"0", "0.0", "0.000000"}},
	{"ts-retention-policy", "retention of a new time series", []string{"0"}},
}

// Ask sends a command to a Redis. It returns the scalars of the reply, or none if there is an error.
type Ask func(command ...string) []string

// HasModule reports whether a Redis has time series.
func HasModule(ask Ask) bool {
	return strings.Contains(strings.Join(ask("INFO", "modules"), ""), "name="+Module)
}

// ErrUnchecked means that a Redis does not tell its settings.
var ErrUnchecked = errors.New("the source's ts-* settings could not be checked, because it refuses CONFIG GET or " +
	"MODULE LIST; unless they are the defaults, new time series get other rules and options here")

// CheckSource refuses a Redis whose commands would have other effects here, or returns ErrUnchecked.
func CheckSource(ask Ask) error {
	words := ask("CONFIG", "GET", "ts-*")
	known := len(words) > 0
	if !known { // Before Redis 8 they are arguments of the module, such as DUPLICATE_POLICY.
		words = ask("MODULE", "LIST")
		known = len(words) > 0 && len(ask("CONFIG", "GET", "databases")) > 0
	}
	for i := 0; i+1 < len(words); i++ {
		name, value := strings.ReplaceAll(strings.ToLower(words[i]), "_", "-"), words[i+1]
		for _, d := range Defaults {
			if (d.Name == name || d.Name == "ts-"+name) && !slices.Contains(d.Values, value) {
				return fmt.Errorf("the source has %s %q, which is always %q here: have its clients give that option in "+
					"their commands, and reset the setting", words[i], value, d.Values[0])
			}
		}
	}
	if !known {
		return ErrUnchecked
	}
	return nil
}

// ShareFormatCells follows command.SearchFormatPaged. A node that asks other shards with it can read the partial
// aggregates of GROUPBY. Shares mark those themselves and keep their format, so the shards may run different builds.
const ShareFormatCells = 2
