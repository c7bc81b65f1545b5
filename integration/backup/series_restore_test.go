package backup

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestRulesAreRestoredOrNamed brings back a source with one rule within its slot and one across slots.
func TestRulesAreRestoredOrNamed(t *testing.T) {
	t.Parallel()
	launcher.Reserve(t, 4)
	archive, file := "file://"+t.TempDir(), filepath.Join(t.TempDir(), "backup.rdb")
	source := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--archive-url", archive, "--archive-interval", "50ms"}})
	for _, line := range []string{
		"TS.CREATE a", "TS.CREATE b LABELS is result", "TS.CREATE {a}c LABELS is result",
		"TS.CREATERULE a b AGGREGATION sum 10", "TS.CREATERULE a {a}c AGGREGATION avg 10", "TS.MADD a 1 1 a 11 2 a 12 4",
	} {
		source.Do(strings.Fields(line)...)
	}
	lead := source.Leader()
	index := uint64(lead.Do("REDOUBT", "DIGEST").Elems[0].Int)
	source.Await("the archive has all", func() bool { return lead.InfoInt("archive", "archive_to_index") >= index })
	operator.MustRun(t, "backup", file, "--addr", lead.RespAddr)

	plain := testcluster.Start(t, testcluster.Options{Nodes: 1}).Leader()
	sharded := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1}).Owner("a").Leader()
	for _, args := range [][]string{
		{"restore", "--yes", "--archive", archive},
		{"restore", "--yes", "--archive", archive, "--keys", "*"},
		{"restore", "--yes", file},
		{"restore", "--yes", file, "--keys", "*"},
		{"import", file, "--replace", "--skip-unsupported"},
	} {
		for _, into := range []struct {
			*testcluster.Node
			warnings int
			results  string
		}{{plain, 0, "[b 10 6 {a}c 10 3]"}, {sharded, 1, "[b 0 1 {a}c 10 3]"}} {
			line := append([]string{testcluster.Binary(t)}, args...)
			if args[0] == "restore" && into.warnings > 0 {
				operator.MustFail(t, "--lose-series-rules", append(args, "--addr", into.RespAddr)...)
				line = append(line, "--lose-series-rules")
			}
			p := testcluster.Execute(t, args[0], filepath.Join(t.TempDir(), "log"), append(line, "--addr", into.RespAddr)...)
			if p.Wait().Code != 0 || strings.Count(p.Log(), `to "b"`) != into.warnings {
				t.Fatalf("%q: %s", args, p.Log())
			}
			testenv.Contains(t, fmt.Sprint(into.Do("TS.GET", "{a}c").Flat()), "[0 1]")
			into.Do("TS.ADD", "a", "20", "0")
			testenv.Contains(t, fmt.Sprint(into.Do("TS.MGET", "FILTER", "is=result").Flat()), into.results)
		}
	}
}
