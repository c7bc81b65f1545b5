package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
	"github.com/redoubtdb/redoubt/resp/info"
)

// TestMonitoring covers the HTTP port, redoubt top and JSON logging.
func TestMonitoring(t *testing.T) {
	t.Parallel()
	port := testport.Reserve(t, 1)
	n := newNode(t, "n1").start(t, "--bootstrap", "--http-port", strconv.Itoa(port), "--log-format", "json", "--io-threads", "1")
	get := func(path string) (int, string) {
		a, err := http.Get("http://" + localAddr(port) + path)
		if err != nil {
			return 0, err.Error()
		}
		defer a.Body.Close()
		b, err := io.ReadAll(a.Body)
		if err != nil {
			return 0, err.Error()
		}
		return a.StatusCode, string(b)
	}
	n.await("the node says that it leads", func() bool { status, _ := get("/leader"); return status == 200 })
	if status, body := get("/readyz"); status != 200 || body != "leader\n" {
		t.Errorf("%d %q", status, body)
	}
	n.expect("OK", "SET", "k", "v")
	for _, line := range []string{"redoubt_ready 1", "redoubt_raft_leader 1", `redoubt_commands_total{command="set"} 1`, `redoubt_keys{db="0"} 1`, "raft_state_leader 1", "go_sched_gomaxprocs_threads 1"} {
		n.await("the metrics have "+line, func() bool { _, body := get("/metrics"); return strings.Contains(body, "\n"+line+"\n") })
	}
	out, errs, code := run(t, "top", "--once", "--addr", n.resp)
	if code != 0 || !strings.Contains(out, "leader n1") || !strings.Contains(out, "OPS/S") {
		t.Errorf("top: %d\n%s%s", code, out, errs)
	}
	n.stop()
	for line := range strings.Lines(n.out.String()) {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %s", line)
		}
	}
}

func TestStateShowsDivergence(t *testing.T) {
	if s := clusteradmin.StateText(cluster.MemberStatus{State: "follower", Diverged: []string{"n1", "n3"}}); s != "follower,DIFFERS from n1+n3" {
		t.Error(s)
	}
}

func TestTopText(t *testing.T) {
	picture, err := json.Marshal(info.Dashboard{
		OpsPerSecond: 1234, Clients: 5, Keys: 7, Memory: 3 << 20, Resident: 9 << 20,
		Recent: []info.Sample{{Ops: 0}, {Ops: 10}, {Ops: 20, P50: 850, P99: 12345}},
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

func TestTopDividesTheTimeOfWrites(t *testing.T) {
	writing := info.Sample{WriteTime: writetime.Phases{Writes: 9, Queue: 500, Sync: 20000, Replication: 1500, Execution: 3}}
	var members []cluster.MemberStatus
	for i, recent := range [][]info.Sample{{writing, {}}, {{}, writing}, nil} {
		dashboard, err := json.Marshal(info.Dashboard{Recent: recent})
		testenv.Must(t, err)
		members = append(members, cluster.MemberStatus{ID: "n" + strconv.Itoa(i+1), Dashboard: dashboard})
	}
	var out strings.Builder
	testenv.Must(t, printTopTable(&out, members, 80))
	if !strings.HasSuffix(out.String(), "\n\nNODE WRITE QUEUE SYNC REPLICATION EXECUTION\nn2   22ms  500µs 20ms 1.5ms       3µs\n") {
		t.Error(out.String())
	}
}
