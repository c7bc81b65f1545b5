package shards

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestTimeSeriesGetShards has the tools refuse a rule across slots, and filters cover all shards.
func TestTimeSeriesGetShards(t *testing.T) {
	t.Parallel()
	first := testcluster.Start(t, testcluster.Options{Nodes: 1}).Leader().RespAddr
	second := testcluster.Start(t, testcluster.Options{Nodes: 1}).Leader().RespAddr
	c, file := talk.Dial(t, first), filepath.Join(t.TempDir(), "dump.rdb")
	send := func(lines ...string) {
		for _, line := range lines {
			talk.SendAll(t, c, strings.Fields(line))
		}
	}
	send("SELECT 2", "TS.CREATE a LABELS all yes", "TS.CREATE b LABELS all yes", "TS.CREATERULE a b AGGREGATION sum 10", "TS.ADD a 1 5")
	operator.MustRun(t, "export", file, "--addr", first)
	refusal := testcluster.Execute(t, "add-shard", file+".log", testcluster.Binary(t),
		"cluster", "add-shard", second, "--addr", first, "--yes")
	if refusal.Wait().Code == 0 || !strings.Contains(refusal.Log(), `database 2: "a" to "b"`) {
		t.Fatal(refusal.Log())
	}
	send("RENAME b {a}b", "TS.ADD b 7 1 LABELS all yes")
	operator.MustRun(t, "cluster", "add-shard", second, "--addr", first, "--yes")
	operator.MustRun(t, "cluster", "rebalance", "--addr", first, "--yes")
	if output, status := operator.Import(t, file, "--addr", first, "--replace"); status != 1 || !strings.Contains(output, `rule to "b"`) {
		t.Errorf("exit status %d: %s", status, output)
	}
	if got := fmt.Sprint(talk.MustDo(t, c, "TS.MGET", "LATEST", "FILTER", "all=yes").Flat()); got != "[a 1 5 b 7 1 {a}b 0 5]" {
		t.Error(got)
	}
	send("ACL SETUSER u on nopass +@all ~a", "AUTH u any")
	testenv.Contains(t, fmt.Sprint(talk.MustDo(t, c, "TS.QUERYINDEX", "all=yes").Flat()), "[a]")
	testenv.Contains(t, talk.MustDo(t, c, "TS.MRANGE", "-", "+", "FILTER", "all=yes").Str, "NOPERM")
}

// seriesSource imitates a Redis 8 without PSYNC. It answers what replies has, and passes the rest on to a node.
func seriesSource(t *testing.T, node string, replies map[string][]string) string {
	const info = "redis_version:8.4.0\r\nrole:master\r\nmodule:name=timeseries,ver=80400\r\ndb0:keys=2\r\n"
	return testenv.Serve(t, func(c net.Conn) {
		behind, err := net.Dial("tcp", node)
		if err != nil {
			return
		}
		defer behind.Close()
		go func() { _, _ = io.Copy(c, behind) }() // It ends with either connection.
		for calls := redisimport.NewCommandReader(c, 0, 1<<20); err == nil; {
			var args [][]byte
			if args, err = calls.Next(); err != nil {
				return
			}
			call := respclient.AppendCommand(nil, args...)
			switch line := string(bytes.Join(args, []byte(" "))); {
			case strings.HasPrefix(line, "INFO"):
				call = respclient.AppendCommand(nil, "ECHO", info)
			case strings.HasPrefix(line, "PSYNC"):
				call = respclient.AppendCommand(nil, "NO-PSYNC")
			case replies[line] != nil:
				script := []string{"EVAL_RO", "return ARGV[2] and ARGV or ARGV[1]", "0"}
				call = respclient.AppendCommand(nil, append(script, replies[line]...)...)
			}
			_, err = behind.Write(call)
		}
	})
}

func TestImportOfTimeSeriesByDump(t *testing.T) {
	t.Parallel()
	source, target := testcluster.Start(t, testcluster.Options{Nodes: 1}), testcluster.Start(t, testcluster.Options{Nodes: 1})
	for _, line := range []string{"TS.CREATE a", "TS.CREATE b", "TS.CREATERULE a b AGGREGATION avg 10", "TS.MADD a 1 1 a 2 2"} {
		source.Do(strings.Fields(line)...)
	}
	run := func(replies map[string][]string, flags ...string) string {
		from := seriesSource(t, source.Leader().RespAddr, replies)
		output, _ := operator.Import(t, append([]string{from, "--addr", target.Leader().RespAddr}, flags...)...)
		return output
	}
	testenv.Contains(t, run(map[string][]string{"CONFIG GET ts-*": {"ts-duplicate-policy", "last"}}), `ts-duplicate-policy "last"`)
	testenv.Contains(t, run(map[string][]string{"TYPE b": {"vectorset"}}, "--dry-run"),
		`key "b": a value of the type vectorset; in place of a vector set, a search index can hold vectors`)
	testenv.Contains(t, run(nil), "2 keys were copied")
	target.Do("TS.ADD", "a", "10", "0")
	testenv.Contains(t, fmt.Sprint(target.Do("TS.GET", "b").Flat()), "[0 1.5]")
	testenv.Contains(t, talk.MustDo(t, talk.Dial(t, target.Leader().RespAddr), "CONFIG", "SET", "ts-retention-policy", "5").Str, "is fixed")
}

func TestRuleAcrossSlotsIsCreatedAfterThePlan(t *testing.T) {
	t.Parallel()
	first := testcluster.Start(t, testcluster.Options{Nodes: 1})
	second := testcluster.Start(t, testcluster.Options{Nodes: 1}).Leader().RespAddr
	out := cues{"has had a single shard so far": func() {
		for _, line := range []string{"TS.CREATE a", "TS.CREATE b", "TS.CREATERULE a b AGGREGATION sum 10"} {
			first.Do(strings.Fields(line)...)
		}
	}}
	o := &shardadmin.Operation{
		Admin: &clusterclient.Admin{Addr: first.Leader().RespAddr},
		UI:    terminal.New(nil, out, out), Yes: true, Patience: testcluster.AwaitTimeout,
	}
	_, err := o.Add(t.Context(), []string{second}, "")
	testenv.Contains(t, fmt.Sprint(err), `database 0: "a" to "b"`)
}
