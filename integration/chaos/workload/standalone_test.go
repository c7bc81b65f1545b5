package workload

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func TestStandaloneRules(t *testing.T) {
	for exchange, breach := range map[string]bool{
		"INCR:UNKNOWN":                      false,
		"INCR:CLUSTERDOWN":                  true,
		"INCR:+ INCR:CLUSTERDOWN":           false,
		"INCR:+ INCR:READONLY":              true,
		"WATCH:+ GET:CLUSTERDOWN":           true,
		"MULTI:+ INCR:+ EXEC:CLUSTERDOWN":   true,
		"MULTI:+ INCR:+ EXEC:+ GET:LOADING": false,
		"BLPOP:UNKNOWN":                     true,
		"BLMOVE:OOM":                        false,
	} {
		var cmds [][]string
		var replies []respclient.Value
		for step := range strings.FieldsSeq(exchange) {
			name, code, _ := strings.Cut(step, ":")
			reply := respclient.Value{Kind: '-', Str: code + " why"}
			if code == "+" {
				reply = respclient.Value{Kind: '+', Str: "OK"}
			}
			cmds = append(cmds, []string{name})
			replies = append(replies, reply)
		}
		if got := breachOfStandaloneRules(cmds, replies); (got != "") != breach {
			t.Errorf("%s: %q", exchange, got)
		}
	}
}
