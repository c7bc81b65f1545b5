package info

import (
	"fmt"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Dashboard describes a node's workload for the web console and redoubt top.
type Dashboard struct {
	OpsPerSecond float64 `json:"ops_per_s"`
	InPerSecond  float64 `json:"in_bytes_per_s"`
	OutPerSecond float64 `json:"out_bytes_per_s"`
	Clients      int     `json:"clients"`
	Blocked      int     `json:"blocked"`
	Keys         int     `json:"keys"`
	Expiring     int     `json:"expiring"`
	Memory       int64   `json:"memory_bytes"`
	MaxMemory    int64   `json:"maxmemory_bytes"`
	Resident     int64   `json:"resident_bytes"`
	// MasterName is the name that Sentinel clients ask for. TLS is set if there is no plaintext port.
	MasterName string `json:"master_name"`
	TLS        bool   `json:"tls"`
	// Recent has one sample every RecentSeconds, oldest first.
	RecentSeconds int        `json:"recent_s"`
	Recent        []Sample   `json:"recent"`
	Slow          []SlowCall `json:"slow"` // newest first
	// ElapsedMillis is the present on the scale of Sample.EndMillis.
	ElapsedMillis int64 `json:"elapsed_ms,omitempty"`
}

// SlowCall is an entry of the slow log.
type SlowCall struct {
	AtMillis   int64    `json:"at_ms"`
	Micros     int64    `json:"us"`
	Args       []string `json:"args"` // see splitargs.Readable
	MoreArgs   bool     `json:"more_args,omitempty"`
	Client     string   `json:"client"`
	ClientName string   `json:"client_name,omitempty"`
	// ProxySaysClient is that of stats.LogEntry.
	ProxySaysClient string `json:"proxy_says_client,omitempty"`
}

const (
	slowShown    = 10 // of the slowest entries and of the newest, each cut to slowShownArg arguments
	slowShownArg = 8
)

// SlowCalls abbreviates the slowest and the newest entries of the slow log.
func SlowCalls(log *stats.CommandLog) []SlowCall {
	calls := []SlowCall{}
	for _, e := range log.Notable(slowShown) {
		call := SlowCall{
			AtMillis: e.At.UnixMilli(), Micros: e.Value, MoreArgs: len(e.Args) > slowShownArg,
			Client: e.Client, ClientName: e.Name[:min(len(e.Name), stats.LogArgBytesMax)],
			ProxySaysClient: e.ProxySaysClient,
		}
		for _, a := range e.Args[:min(len(e.Args), slowShownArg)] {
			call.Args = append(call.Args, readableArg(a))
		}
		calls = append(calls, call)
	}
	return calls
}

// readableArg formats an argument in the slow log. The log cuts a long one as Redis does, even within a character,
// which would make the whole text look binary. So the cut moves to the beginning of that character.
func readableArg(arg string) string {
	const cut, tail = stats.LogArgBytesMax, "... (%d more bytes)"
	var more int
	if _, err := fmt.Sscanf(arg[min(len(arg), cut):], tail, &more); err == nil {
		for back := range utf8.UTFMax {
			if head := arg[:cut-back]; utf8.ValidString(head) {
				return splitargs.Readable(head + fmt.Sprintf(tail, more+back))
			}
		}
	}
	return splitargs.Readable(arg)
}
