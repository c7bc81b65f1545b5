package resp_test

import (
	"context"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// talkative reports a status that has data in each place where a status can.
type talkative struct{ resp.Backend }

func (talkative) ClusterStatus(context.Context, bool) ([]byte, error) {
	return []byte(`{"write_refusal": "READONLY: the keys are \"lost-key\"", "problems": ["READONLY: the keys are \"lost-key\""],
		"members": [{"id": "n1", "parked": {"what": "SORT \"parked-key\" ..."},
			"problems": ["it has died in entry 7 (SORT \"parked-key\" ...)", "add the line \"masterauth\""],
			"picture": {"slow": [{"args": ["SET", "slow-key", "slow-value"]}]}}]}`), nil
}

func TestStatusShowsOnlyWhatTheUserMayRead(t *testing.T) {
	s := resptest.StartWith(t, func(o *resp.Options) { o.Backend = talkative{o.Backend} })
	admin := s.Dial(t)
	for rules, shown := range map[string]string{
		"~* +@all":                   "lost-key parked-key slow-key slow-value",
		"~* +@read":                  "lost-key parked-key",
		"~app:* +@read +slowlog|get": "slow-key slow-value",
		"~app:* +@read":              "",
		"~* +@write":                 "",
	} {
		expect(t, admin, "OK", strings.Fields("ACL SETUSER viewer reset on >pw +redoubt|status "+rules)...)
		c := s.Dial(t)
		expect(t, c, "OK", "AUTH", "viewer", "pw")
		status := text(t, c, "REDOUBT", "STATUS", "DETAIL")
		for _, word := range strings.Fields("lost-key parked-key slow-key slow-value masterauth SET SORT") {
			want := strings.Contains(shown+" masterauth SET SORT", word)
			if strings.Contains(status, word) != want {
				t.Errorf("%s: whether %s should be shown: %v\n%s", rules, word, want, status)
			}
		}
	}
}
