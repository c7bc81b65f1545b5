package admin

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testenv"
	"github.com/redoubtdb/redoubt/resp"
)

func TestStateShowsDivergence(t *testing.T) {
	if s := stateText(cluster.MemberStatus{State: "follower", Diverged: []string{"n1", "n3"}}); s != "follower,DIFFERS from n1+n3" {
		t.Error(s)
	}
}

func TestTopText(t *testing.T) {
	picture, err := json.Marshal(resp.Dashboard{
		OpsPerSecond: 1234, Clients: 5, Keys: 7, Memory: 3 << 20, Resident: 9 << 20,
		Recent: []resp.Sample{{Ops: 0}, {Ops: 10}, {Ops: 20, P50: 850, P99: 12345}},
	})
	testenv.Must(t, err)
	for width, want := range map[int]string{
		80: `cluster 01234567, leader n1, term 3

NODE STATE       OPS/S P50   P99  CLIENTS KEYS DATA PROCESS LAG LAST MINUTES
n1   leader      1234  850µs 12ms 5       7    3.0M 9.0M    0    ▄█
n2   unreachable -     -     -    -       -    -    -       4
`,
		62: `cluster 01234567, leader n1, term 3

NODE STATE       OPS/S P50   P99  CLIENTS KEYS DATA PROCESS LA
n1   leader      1234  850µs 12ms 5       7    3.0M 9.0M    0
n2   unreachable -     -     -    -       -    -    -       4
`,
	} {
		var b bytes.Buffer
		err = printTop(&b, &cluster.ClusterStatus{ClusterID: "0123456789", LeaderID: "n1", Term: 3, Members: []cluster.MemberStatus{
			{ID: "n1", State: "leader", Dashboard: picture}, {ID: "n2", State: "unreachable", Lag: 4},
		}}, width)
		if err != nil || b.String() != want {
			t.Errorf("%v\n%s\nwant\n%s", err, &b, want)
		}
	}
}

func TestFormatCount(t *testing.T) {
	for n, want := range map[float64]string{0: "0", 9999: "9999", 12345: "12.3k", 123456: "123k", 4567890: "4.6M", 99e9: "99.0G", 5e12: "5T"} {
		if got := formatCount(n); got != want {
			t.Errorf("%v: %s, want %s", n, got, want)
		}
	}
}
