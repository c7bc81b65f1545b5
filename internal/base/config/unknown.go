package config

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// ignoredDirectives maps directives of Valkey and other Redis versions to the reason why they are ignored. Their values
// are not validated.
var ignoredDirectives = reasons(map[string]string{
	whyRuntime: "active-defrag-cycle-us hash-max-zipmap-entries hash-max-zipmap-value list-max-ziplist-entries list-max-ziplist-value " +
		"vm-enabled vm-max-memory vm-max-threads " +
		"vm-page-size vm-pages vm-swap-file really-use-vm hash-seed",
	whyRaft: "dual-channel-replication-enabled repl-mptcp",
	whyNoBus: "cluster-announce-client-ipv4 cluster-announce-client-ipv6 cluster-announce-client-port " +
		"cluster-announce-client-tls-port cluster-blacklist-ttl " +
		"cluster-config-save-behavior cluster-databases cluster-manual-failover-timeout cluster-ping-interval " +
		"cluster-slot-migration-log-max-len " +
		"slot-migration-max-failover-repl-bytes",
	whyGoroutines: "events-per-io-thread io-threads-always-active glueoutputbuf prefetch-batch-max-size",
	whySocket:     "mptcp rdma-bind rdma-completion-vector rdma-port rdma-rx-size unixsocketgroup",
	whyCrash:      "debug-context enable-debug-assert",
	"certificates are reloaded when they change":       "tls-auto-reload-interval",
	"the timestamp format of the log is fixed":         "log-timestamp-format",
	"redoubt import reads dumps of all versions":       "import-mode rdb-version-check",
	"this feature is not supported":                    "gopher-enabled extended-redis-compatibility",
	"scripts are always replicated by what they write": "lua-replicate-commands",
	"it is only used by Redis's tests":                 "client-default-resp req-res-logfile",
})

func reasons(groups map[string]string) map[string]string {
	out := map[string]string{}
	for why, names := range groups {
		for name := range strings.FieldsSeq(names) {
			out[name] = why
		}
	}
	return out
}

// securityKeywords lists substrings that suggest a security setting. Ignoring such a directive could leave the server
// open.
var securityKeywords = []string{"pass", "auth", "acl", "user", "tls", "ssl", "secur", "protect", "bind", "secret", "cert", "key-file", "crypt", "allow", "deny", "enable-"}

// classifyUnknown classifies a directive that is not in the table. It returns either why it can be ignored, or an error
// message if it looks misspelled or security-related. shown is the result of showUnknown.
func classifyUnknown(name, shown string) (why, wrong string) {
	if why, ok := ignoredDirectives[name]; ok {
		return why, ""
	}
	if near := nearest(name); near != "" {
		return "", fmt.Sprintf("unknown directive %q; did you mean %q?", shown, near)
	}
	if strings.ContainsFunc(name, isForeignToNames) {
		return "", fmt.Sprintf("%q is not a directive: a line consists of a name, a space and a value", shown)
	}
	if slices.ContainsFunc(securityKeywords, func(part string) bool { return strings.Contains(name, part) }) {
		return "", fmt.Sprintf("unknown directive %q, which may affect access control", shown)
	}
	return whyUnknown, ""
}

// showUnknown returns what a message may repeat of a line's unknown first word. That may be a password, as on the
// second half of a wrapped line or in "requirepass=secret". So it is repeated only if it reads as a name and has a
// value.
func showUnknown(name string, hasValue bool) string {
	if end := strings.IndexFunc(name, isForeignToNames); end >= 0 {
		_, size := utf8.DecodeRuneInString(name[end:])
		if nearest(name) == "" && end > 0 {
			return "..."
		}
		if end+size == len(name) {
			return shorten(name)
		}
		return shorten(name[:end+size]) + "..."
	}
	if !hasValue && nearest(name) == "" {
		return "..."
	}
	return shorten(name)
}

func isForeignToNames(c rune) bool {
	return c != '-' && c != '_' && c != '.' && (c < '0' || c > '9') && (c < 'a' || c > 'z')
}

const whyUnknown = "the directive is unknown"

// nearest returns the known name closest to a misspelled one, or "" if none is close.
func nearest(name string) string {
	name = strings.TrimRight(name, ":=")
	name, _, _ = strings.Cut(name, "=")
	best, least := "", min((len(name)+1)/4, 3)+1
	look := func(known string) {
		if d := editDistance(name, known, least); d < least {
			best, least = known, d
		}
	}
	for _, r := range names {
		look(r.name)
	}
	for _, other := range []string{"include", "user", "rename-command"} {
		look(other)
	}
	return best
}

// editDistance returns the edit distance of a and b, counting transpositions. It may return most for any larger
// distance.
func editDistance(a, b string, most int) int {
	if len(a)-len(b) >= most || len(b)-len(a) >= most {
		return most
	}
	before, row := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		two := before
		before, row = row, make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(before[j]+1, row[j-1]+1, before[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], two[j-2]+1)
			}
		}
	}
	return row[len(b)]
}
