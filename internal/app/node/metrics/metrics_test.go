package metrics

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	gometrics "github.com/armon/go-metrics"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/info"
)

// testSources has a value for every label.
func testSources() Sources {
	return Sources{
		WriteRefusal: func() string { return "" },
		Clients: func() info.Stats {
			return info.Stats{
				Commands: []info.CommandStats{{Name: "get", Calls: 9, Timed: 7, Seconds: 0.5, Latency: [info.LatencyBounds]int64{3, 4, 5}}},
				Errors:   map[string]int64{"ERR": 2}, Keyspace: []info.Keyspace{{DB: 3, Keys: 5, Expires: 1}},
			}
		},
		Status: func() cluster.NodeStatus {
			return cluster.NodeStatus{ID: "n1", State: "leader", AppliedIndex: 10, Certificates: []cluster.Certificate{
				{Use: "ca", Subject: "CN=a", NotAfter: time.Unix(10, 0), Obsolete: true},
				{Use: "ca", Subject: "CN=a", NotAfter: time.Unix(50, 0), RenewBy: time.Unix(45, 0)},
				{Use: "ca", Subject: "CN=a", NotAfter: time.Unix(60, 0), RenewBy: time.Unix(40, 0)},
			}}
		},
		Node:     func() cluster.Stats { return cluster.Stats{QueuedWrites: 4} },
		Replicas: func() []cluster.Replica { return []cluster.Replica{{ID: "n2", Applied: 7, Online: true}} },
		Compared: func() cluster.CheckResult { return cluster.CheckResult{Index: 8, Diverged: []string{"n2"}} },
		Disk:     func() []storage.Timing { return []storage.Timing{{Op: "log append", Count: 2, Seconds: 0.25}} },
		Zones: func() []cluster.ZoneStatus {
			return []cluster.ZoneStatus{{Name: "a", Voters: 3, Cost: cluster.CostRecentWrites, LossMillis: 45}}
		},
		Indexes: func() command.IndexStats {
			return command.IndexStats{Indexes: 5, Building: 1, Refused: 2, Docs: 70, Failures: 3, Bytes: 900}
		},
		Links:    func() link.Stats { return link.Stats{} },
		Settings: func() map[string]string { return map[string]string{"maxmemory": "0"} },
		Scripts: func() []scriptlimit.Stopped {
			return []scriptlimit.Stopped{{Name: "trim", Limit: scriptlimit.Steps, Times: 3}}
		},
		Feeds: func() []changefeed.Status {
			return []changefeed.Status{{Name: "orders", Added: 12, Refusing: true, Groups: []changefeed.GroupStatus{
				{Name: "sql", BehindMillis: 1500, Slow: true}, {Name: "lost", Gap: true},
			}}}
		},
		Drained:      func() bool { return true },
		Ready:        func() bool { return true },
		Shard:        func() *slots.State { return nil },
		RoutingTable: func() *slots.RoutingTable { return nil },
	}
}

func scrape(t *testing.T, from Sources) string {
	t.Helper()
	raft, err := InstallRaftSink()
	testenv.Must(t, err)
	h, err := Handler(from, raft)
	testenv.Must(t, err)
	gometrics.IncrCounterWithLabels([]string{"raft", "replication", "logs"}, 2, []gometrics.Label{{Name: "peer_id", Value: "n2"}})
	gometrics.AddSample([]string{"raft", "commitTime"}, 1.5)
	gometrics.AddSample([]string{"raft", "commitTime"}, 2.5)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != 200 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	return w.Body.String()
}

func TestScrape(t *testing.T) {
	got := scrape(t, testSources())
	for _, line := range []string{
		`redoubt_info{cluster="",node="n1",version=""} 1`,
		`redoubt_feed_records_total{feed="orders"} 12`, `redoubt_feed_group_gap{feed="orders",group="lost"} 1`,
		`redoubt_feed_group_behind_seconds{feed="orders",group="sql"} 1.5`,
		`redoubt_zone_loss_seconds{zone_name="a"} 0.045`,
		`redoubt_zone_loss_stops_writes{zone_name="a"} 1`,
		`redoubt_command_seconds_bucket{command="get",le="0.000131072"} 4`,
		`redoubt_command_seconds_count{command="get"} 7`,
		`redoubt_commands_total{command="get"} 9`,
		`redoubt_raft_follower_lag_entries{peer="n2"} 3`,
		`redoubt_keys{db="3"} 5`,
		`redoubt_disk_write_seconds_sum{op="log append"} 0.25`,
		`redoubt_writes_queued 4`,
		`redoubt_drained 1`,
		`redoubt_search_indexes{state="ready"} 2`,
		`redoubt_search_indexes{state="building"} 1`,
		`redoubt_search_indexes{state="failed"} 2`,
		`redoubt_search_documents 70`,
		`redoubt_search_indexing_failures 3`,
		`redoubt_search_memory_bytes 900`,
		`redoubt_certificate_expiry_timestamp_seconds{subject="CN=a",use="ca"} 50`,
		`redoubt_certificate_renew_by_timestamp_seconds{subject="CN=a",use="ca"} 40`,
		`raft_replication_logs{peer_id="n2"} 2`,
		`raft_commitTime_sum 4`,
		`raft_commitTime_count 2`,
		`go_goroutines`,
	} {
		if !strings.Contains(got, "\n"+line) {
			t.Errorf("not there: %s", line)
		}
	}
	for _, f := range families {
		if !strings.Contains(got, "# TYPE "+f.Name+" "+string(f.Type)+"\n") {
			t.Errorf("%s is in the table and was not told", f.Name)
		}
	}
}

// A script can use arbitrary bytes, such as a binary key, as an error code.
func TestLabelsOfAnyBytes(t *testing.T) {
	from := testSources()
	from.Clients = func() info.Stats {
		return info.Stats{Errors: map[string]int64{"\xff\xfe": 1, `"\xff\xfe"`: 2, "a\"b\n": 3}}
	}
	got := scrape(t, from)
	for _, line := range []string{
		`redoubt_errors_total{code="\"\\xff\\xfe\""} 1`,
		`redoubt_errors_total{code="\"\\\"\\\\xff\\\\xfe\\\"\""} 2`,
		`redoubt_errors_total{code="a\"b\n"} 3`,
		`redoubt_errors_total{code="UNKNOWN"} 0`,
	} {
		if !strings.Contains(got, "\n"+line+"\n") {
			t.Errorf("not there: %s", line)
		}
	}
}

// Redoubt's metric names must follow the Prometheus conventions. Those of hashicorp/raft are exempt.
func TestNames(t *testing.T) {
	var ours strings.Builder
	for _, line := range strings.SplitAfter(scrape(t, shardSources()), "\n") {
		if strings.Contains(line, "redoubt_") {
			ours.WriteString(line)
		}
	}
	problems, err := promlint.New(strings.NewReader(ours.String())).Lint()
	testenv.Must(t, err)
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}

// BenchmarkRaftSink measures one sample, of which raft emits several per entry.
func BenchmarkRaftSink(b *testing.B) {
	s := newRaftSink()
	key, labels := []string{"raft", "replication", "appendEntries", "rpc"}, []gometrics.Label{{Name: "peer_id", Value: "n2"}}
	b.ReportAllocs()
	for b.Loop() {
		s.AddSampleWithLabels(key, 1, labels)
	}
}
