package config

import (
	"slices"
	"strings"
)

const (
	whyNoArrays = "arrays are not supported"
	whySlowLog  = "SLOWLOG entries have the limits of Redis 7"
	whyIDMP     = "the default is fixed, so that it is the same on all nodes; use XCFGSET for a stream"
)

// redis8Settings are like compatSettings, for what Redis has added up to 8.8.
var redis8Settings = append([]*Setting{
	integer("aof-load-corrupt-tail-max-size", 0, 0, maxI64, "bytes", "damaged end of the append-only file to drop").noEffect(whyAOF),
	integer("array-slice-size", 4096, 256, 65536, "", "elements in a slice of an array").noEffect(whyNoArrays),
	integer("array-sparse-kmax", 10, 0, 256, "", "elements above which a slice becomes dense").noEffect(whyNoArrays),
	integer("array-sparse-kmin", 5, 0, 256, "", "elements below which a slice becomes sparse").noEffect(whyNoArrays),
	text("cluster-announce-human-nodename", "", "name of the node in logs").noEffect("use node-id instead"),
	integer("cluster-compatibility-sample-ratio", 0, 0, 100, "", "share of commands checked for keys of several slots").
		noEffect("commands are not sampled"),
	memory("cluster-slot-migration-handoff-max-lag-bytes", 1<<20, 0, maxI64, "lag at which slots are handed over").noEffect(whyNoBus),
	integer("cluster-slot-migration-write-pause-timeout", 10000, 0, maxI64, "ms", "longest pause for a handover").noEffect(whyNoBus),
	boolean("key-memory-histograms", false, "count keys by their memory").noEffect("INFO has no histograms of keys"),
	integer("lookahead", 16, 1, maxI32, "", "commands of a pipeline that are parsed ahead").noEffect(whyGoroutines),
	integer("max-new-connections-per-cycle", 10, 1, 1000, "", "connections accepted at a time").noEffect(whyGoroutines),
	integer("max-new-tls-connections-per-cycle", 1, 1, 1000, "", "TLS connections accepted at a time").noEffect(whyGoroutines),
	memory("replica-full-sync-buffer-limit", 0, 0, maxI64, "writes that a replica buffers during a full sync").noEffect(whyRaft),
	integer("slowlog-entry-max-argc", 32, 2, maxI32, "", "arguments kept in a SLOWLOG entry").noEffect(whySlowLog),
	integer("slowlog-entry-max-string-len", 128, 1, maxI64, "bytes", "length of an argument in a SLOWLOG entry").noEffect(whySlowLog),
	boolean("vset-force-single-threaded-execution", false, "no threads for vector sets").noEffect("vector sets are not supported"),

	// A client that changed one of these would rely on it: for the order of its results, or for writes that are not
	// doubled.
	text("locale-collate", "", "locale for comparing strings").fixedAt("strings are compared byte by byte", "", "C", "POSIX"),
	integer("stream-idmp-duration", 100, 1, 86400, "s", "how long streams remember idempotent IDs").fixedAt(whyIDMP, "100"),
	integer("stream-idmp-maxsize", 100, 1, 10000, "", "idempotent IDs remembered per producer").fixedAt(whyIDMP, "100"),
}, seriesSettings()...)

// fixedAt marks a setting without effect that takes only the values which describe what happens anyway.
func (s *Setting) fixedAt(why string, values ...string) *Setting {
	expects := "'" + strings.Join(values, "' or '") + "'"
	s.fixed = true
	return s.noEffect(why).checked(expects, func(v *value) error {
		if slices.Contains(values, v.text) {
			return nil
		}
		return badValue("argument must be " + expects + ": " + why)
	})
}
