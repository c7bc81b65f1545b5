package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// dumpedValue is a value of a newer server. fsm/newer_payloads_test.go replays the recordings of these.
type dumpedValue struct {
	Name    string
	Payload []byte
	// Replies has pairs of a command line and what the server replied to it.
	Replies [][2]string
}

// valueRecipe makes the key k with the command lines of fill, and looks at it with those of probe. In fill, a line that
// begins with * is repeated with # as the number of the repetition.
type valueRecipe struct {
	name, fill, probe string
	onlyRedis         bool
}

const (
	recipeRepeats = 600
	probeList     = "LLEN k;LRANGE k 0 2;LRANGE k -2 -1"
	probeSet      = "SCARD k;SORT k ALPHA LIMIT 0 5"
	probeZset     = "ZCARD k;ZRANGE k 0 3 WITHSCORES"
	probeHash     = "HLEN k;HMGET k a b c f7;HPEXPIRETIME k FIELDS 4 a b c f7"
	probeStream   = "XLEN k;XRANGE k - + COUNT 4;XINFO GROUPS k;XPENDING k g"
	fillFieldTTLs = "HSET k a 1 b 2 c 3;HPEXPIREAT k 4102444800000 FIELDS 1 a;HPEXPIREAT k 4102444800777 FIELDS 1 c"
	fillStream    = "*XADD k #-1 f v#;XDEL k 2-1;XGROUP CREATE k g 0;XREADGROUP GROUP g bob COUNT 4 STREAMS k >"
)

var valueRecipes = []valueRecipe{
	{name: "string", fill: "SET k hello", probe: "GET k"},
	{name: "integer", fill: "SET k -70000", probe: "GET k"},
	{name: "compressed string", fill: "*APPEND k abc", probe: "STRLEN k;GETRANGE k -5 -1"},
	{name: "HyperLogLog", fill: "*PFADD k #", probe: "PFCOUNT k"},
	{name: "small list", fill: "RPUSH k a 1 b", probe: probeList},
	{name: "large list", fill: "*RPUSH k a-rather-long-element-#", probe: probeList},
	{name: "set of integers", fill: "SADD k 3 1 70000", probe: probeSet},
	{name: "small set", fill: "SADD k b a 1", probe: probeSet},
	{name: "large set", fill: "*SADD k m#", probe: probeSet},
	{name: "small sorted set", fill: "ZADD k 1.5 a -inf b 3 c", probe: probeZset},
	{name: "large sorted set", fill: "*ZADD k #.5 m#", probe: probeZset},
	{name: "small hash", fill: "HSET k a 1 b x", probe: probeHash},
	{name: "large hash", fill: "*HSET k f# #", probe: probeHash},
	{name: "small hash with TTLs", fill: fillFieldTTLs, probe: probeHash},
	{name: "large hash with TTLs", fill: "*HSET k f# #;" + fillFieldTTLs, probe: probeHash},
	{name: "empty stream", fill: "XGROUP CREATE k g $ MKSTREAM", probe: probeStream},
	{name: "stream", fill: fillStream, probe: probeStream},
	{
		name: "stream with released entries", fill: fillStream + ";XNACK k g FAIL IDS 2 4-1 1-1", onlyRedis: true,
		probe: probeStream + ";XAUTOCLAIM k g eve 4000000000 0 JUSTID",
	},
	{
		name: "stream with producers", fill: "XADD k 1-1 f v;XCFGSET k IDMP-DURATION 5000;XADD k IDMP p one * f v", onlyRedis: true,
		probe: "XADD k IDMP p one * f v;XLEN k",
	},
}

func (v valueRecipe) commands() (all [][]string) {
	for line := range strings.SplitSeq(v.fill, ";") {
		line, repeated := strings.CutPrefix(line, "*")
		if !repeated {
			all = append(all, strings.Fields(line))
			continue
		}
		for i := range recipeRepeats {
			all = append(all, strings.Fields(strings.ReplaceAll(line, "#", strconv.Itoa(i+1))))
		}
	}
	return all
}

// TestMigrateFromNewerServers moves a value of each encoding from the servers of REDOUBT_ORACLE, and back.
func TestMigrateFromNewerServers(t *testing.T) {
	testenv.FullOnly(t, "TestRestoreOfRecordedPayloads")
	programs := filepath.SplitList(os.Getenv("REDOUBT_ORACLE"))
	if len(programs) == 0 {
		testenv.Skipf(t, "REDOUBT_ORACLE names no newer server; see scripts/newer-servers.sh")
	}
	t.Parallel()
	ours := testnode.Start(t)
	for _, program := range programs {
		theirs := oracle.Start(t, program, "")
		valkey := serverField(t, theirs, "valkey_version") != ""
		var recorded []dumpedValue
		for _, recipe := range valueRecipes {
			if !valkey || !recipe.onlyRedis {
				recorded = append(recorded, migrateValue(t, recipe, theirs, ours, valkey))
			}
		}
		restoreLibrary(t, talk.Dial(t, theirs), talk.Dial(t, ours))
		if *rewrite {
			data, err := json.MarshalIndent(recorded, "", "")
			testenv.Must(t, err)
			testenv.WriteFile(t, "../../fsm/testdata/payloads/"+filepath.Base(program)+".json", string(data)+"\n")
		}
	}
}

func migrateValue(t *testing.T, recipe valueRecipe, theirAddr, ourAddr string, valkey bool) dumpedValue {
	theirs, ours := talk.Dial(t, theirAddr), talk.Dial(t, ourAddr)
	migrate := func(from *respclient.Conn, to string) respclient.Value {
		host, port := talk.SplitAddr(t, to)
		return talk.MustDo(t, from, "MIGRATE", host, port, "k", "0", "60000", "COPY", "REPLACE")
	}
	talk.SendAll(t, theirs, []string{"DEL", "k"})
	talk.SendAll(t, theirs, recipe.commands()...)
	v := dumpedValue{Name: recipe.name, Payload: []byte(talk.MustDo(t, theirs, "DUMP", "k").Str)}
	if reply := migrate(theirs, ourAddr); reply.Str != "OK" {
		t.Errorf("%s: MIGRATE: %s", recipe.name, reply.Str)
	}
	for line := range strings.SplitSeq(recipe.probe, ";") {
		want := replytest.Render(talk.MustDo(t, theirs, strings.Fields(line)...))
		if got := replytest.Render(talk.MustDo(t, ours, strings.Fields(line)...)); got != want {
			t.Errorf("%s: %s: %s, want %s", recipe.name, line, got, want)
		}
		v.Replies = append(v.Replies, [2]string{line, want})
	}
	refused := valkey && strings.Contains(recipe.fill, fillFieldTTLs)
	if reply := migrate(ours, theirAddr); reply.IsError() != refused {
		t.Errorf("%s: MIGRATE back: %s", recipe.name, reply.Str)
	}
	return v
}

func restoreLibrary(t *testing.T, theirs, ours *respclient.Conn) {
	talk.SendAll(t, theirs, []string{"FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 'restored' end)"})
	talk.SendAll(t, ours, []string{"FUNCTION", "FLUSH"}, []string{"FUNCTION", "RESTORE", talk.MustDo(t, theirs, "FUNCTION", "DUMP").Str})
	testenv.Contains(t, talk.MustDo(t, ours, "FCALL", "f", "0").Str, "restored")
}

func TestExportWarnsOfFieldTTLs(t *testing.T) {
	t.Parallel()
	addr := testnode.Start(t)
	talk.SendAll(t, talk.Dial(t, addr), []string{"HSET", "plain", "f", "v"}, []string{"XADD", "s", "1", "f", "v"},
		[]string{"XADD", "s", "2", "f", "v"}, []string{"XDEL", "s", "1"}) // A deleted entry is extra state too, but no loss.
	checkExportWarning(t, addr)
}

func TestExportOfShardsWarnsOfFieldTTLs(t *testing.T) {
	testenv.FullOnly(t, "TestExportWarnsOfFieldTTLs")
	t.Parallel()
	checkExportWarning(t, testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1}).Owner("h").Leader().RespAddr)
}

func checkExportWarning(t *testing.T, addr string) {
	file := filepath.Join(t.TempDir(), "dump.rdb")
	if output := operator.MustRun(t, "export", "--addr", addr, "-o", file); strings.Contains(output, "warning") {
		t.Errorf("without TTLs: %s", output)
	}
	talk.SendAll(t, talk.Dial(t, addr), []string{"HSETEX", "h", "EX", "9999", "FIELDS", "2", "f", "v", "g", "w"})
	const warning = "warning: the TTLs of hash fields are dropped (keys affected: 1)"
	testenv.Contains(t, operator.MustRun(t, "export", "--lose-field-ttls", "--addr", addr, "-o", file), warning)
	testenv.Contains(t, operator.MustRun(t, "import", file, "--addr", addr, "--dry-run", "--replace", "--skip-unsupported"), warning)
	testenv.Contains(t, operator.FailedImport(t, file, "--addr", addr, "--dry-run", "--replace"), warning, "incomplete")
}

// total_blocking_keys comes from an optional method of the backend, which only a real node is sure to have.
func TestInfoHasTheNewerFieldsOfExporters(t *testing.T) {
	t.Parallel()
	addr := testnode.Start(t)
	c := talk.Dial(t, addr)
	talk.SendAll(t, c, []string{"HSETEX", "h", "PX", "1", "FIELDS", "1", "f", "v"})
	testenv.Must(t, talk.Dial(t, addr).Send("XREAD", "BLOCK", "0", "STREAMS", "a", "b", "$", "$"))
	for _, field := range []string{"expired_subkeys:1", "total_blocking_keys:2"} {
		testcluster.Await(t, field, func() bool { return strings.Contains(talk.MustDo(t, c, "INFO").Str, field+"\r\n") })
	}
}
