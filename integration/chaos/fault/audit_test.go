package fault

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func TestAuditProblem(t *testing.T) {
	const line = "level=INFO msg=audit command=SAVE outcome=applied user=default client=10.0.0.1:5\n"
	ok, failed := respclient.Value{Str: "OK"}, respclient.Value{Kind: respclient.Error, Str: "ERR"}
	for _, c := range []struct {
		what, before, since string
		reply               respclient.Value
		sound               bool
	}{
		{"a true line", "", line, ok, true},
		{"a flood", strings.Repeat(line, 200), "", ok, true},
		{"no line", line, "", ok, false},
		{"two lines", "", line + line, ok, false},
		{"another client's line", "", strings.Replace(line, ":5", ":55", 1), ok, false},
		{"a wrong outcome", "", line, failed, false},
	} {
		if problem := auditProblem(c.before, c.since, "SAVE", "10.0.0.1:5", c.reply); (problem == "") != c.sound {
			t.Errorf("%s: the problem is %q", c.what, problem)
		}
	}
}
