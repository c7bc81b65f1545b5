package workload

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// breachOfStandaloneRules returns what is wrong with the replies that the standalone port has given to a pipeline, or
// "". Whatever the state of the cluster, a blocking command gets no error, and what has not run gets no refusal unless
// it follows a write (docs/adr/0058). replies may be fewer than cmds.
func breachOfStandaloneRules(cmds [][]string, replies []respclient.Value) string {
	queuing, wrote := false, false
	for i, v := range replies {
		name := cmds[i][0]
		queuing = name == "MULTI" || (queuing && name != "EXEC")
		code := ""
		if v.IsError() {
			code, _, _ = strings.Cut(v.Str, " ")
		}
		blocks := !queuing && (name == "BLPOP" || name == "BLMOVE")
		forbidden := code == "READONLY" || code == "TRYAGAIN" || code == "MOVED" ||
			(code == "CLUSTERDOWN" && !wrote) ||
			(blocks && slices.Contains([]string{"UNKNOWN", "CLUSTERDOWN", "MISCONF", "UNBLOCKED"}, code))
		if forbidden {
			return fmt.Sprintf("%.100q got an error that the standalone port must not give: %s", cmds[i], v.Str)
		}
		wrote = wrote || (!queuing && (name == "EXEC" || !readOnly[name]) && name != "WATCH")
	}
	return ""
}
