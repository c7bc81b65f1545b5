package feeds

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A group falls behind, stops the writes and loses records. Each stage must show wherever an operator looks.
func TestSlowConsumerShows(t *testing.T) {
	t.Parallel()
	_, port := talk.SplitAddr(t, testcluster.FreeAddr(t))
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--http-port", port}})
	n := c.Leader()
	const group, shown = "a,b=\xff\r\n", `"a,b=\xff\r\n"`
	write := func(records string) {
		n.Do("EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'k' .. i, string.rep('x', 1000)) end", "0", records)
	}
	status := func() string { return operator.MustRun(t, "cluster", "status", "--addr", n.RespAddr) }
	metrics := func() string {
		resp, err := http.Get("http://127.0.0.1:" + port + "/metrics")
		testenv.Must(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		testenv.Must(t, err)
		return string(text)
	}

	n.Do("FEED", "CREATE", "orders", "MAXBYTES", "1gb", "ONFULL", "REFUSE")
	reserved, data := n.InfoInt("memory", "mem_feeds"), n.InfoInt("memory", "used_memory_dataset")
	if reserved < 1<<30 || data != 0 || strings.HasPrefix(n.Info("memory", "mem_fragmentation_bytes"), "-") {
		t.Errorf("with an empty feed: %v", n.Fields("memory"))
	}
	n.Do("FEED", "ALTER", "orders", "MAXBYTES", "128kb")
	n.Do("XGROUP", "CREATE", "__feed__:orders", group, "$")
	write("20")
	if got := status(); strings.Contains(got, "of feed orders") || !strings.Contains(got, shown) {
		t.Errorf("with a group that is a little behind:\n%s", got)
	}

	write("25")
	write("25")
	testenv.Contains(t, status(), "cluster: group "+shown+" of feed orders is ", "XGROUP DESTROY")
	testenv.Contains(t, n.Info("default", "feed0_group0"), `name="a\x2cb\x3d\xff\r\n",unread=70,`, "slow=1,gap=0")

	write("25")
	testenv.Contains(t, status(), "orders,REFUSING", "get FEEDFULL")
	testenv.Contains(t, metrics(), `redoubt_feed_refusing{feed="orders"} 1`)

	n.Do("FEED", "ALTER", "orders", "ONFULL", "DROP")
	for range 2 { // Long names that differ only at their ends must not become one label.
		write("25")
		n.Do("XGROUP", "CREATE", "__feed__:orders", strings.Repeat("long", 100)+n.Info("raft", "raft_applied_index"), "$")
	}
	testenv.Contains(t, metrics(), `redoubt_feed_refusing{feed="orders"} 0`, `redoubt_feed_records_total{feed="orders"} 145`)
	var st cluster.ClusterStatus
	testenv.Must(t, json.Unmarshal([]byte(operator.MustRun(t, "cluster", "status", "--addr", n.RespAddr, "--output", "json")), &st))
	testenv.Contains(t, strings.Join(st.Problems, "\n"), "group "+shown+" of feed orders has missed records")
	if groups := st.Feeds[0].Groups; !groups[0].Gap || groups[1].Gap || len(groups[1].Name) > 100 {
		t.Errorf("%+v", groups)
	}

	operator.MustRun(t, "cluster", "snapshot", "--addr", n.RespAddr)
	c.Stop()
	testenv.Contains(t, operator.MustRun(t, "inspect", "snapshot", n.Dir), "orders", shown, "GAP")
}
