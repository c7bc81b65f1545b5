package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// The index is a node's own and has the newest rules at once. What DD deletes is the same on all builds of a level.
func TestDropIndexReadsFiltersByTheLevel(t *testing.T) {
	for level, left := range map[Level]string{release.LevelDocuments: `["j"]`, release.LevelSearchFilters: `["h"]`} {
		m := machineAt(t, LevelNewest)
		m.setLevel(level)
		for _, line := range []string{
			"HSET h other 1", "FT.CREATE hashes FILTER @n!=1 SCHEMA n NUMERIC",
			`JSON.SET j $ {"n":2}`, "FT.CREATE documents ON JSON FILTER @n>1 SCHEMA $n AS n NUMERIC",
		} {
			execute(t, m, line)
		}
		wantView(t, m, "FT.SEARCH hashes *", "[0]")
		wantView(t, m, "FT.SEARCH documents @n==2 NOCONTENT DIALECT 2", `[1, "j"]`)
		execute(t, m, "FT.DROPINDEX hashes DD")
		execute(t, m, "FT.DROPINDEX documents DD")
		wantView(t, m, "KEYS *", left)
	}
}

// From dialect 3 on, a value must bring its first element from its shard along with its printed list.
func TestSharesKeepTheValuesOfLists(t *testing.T) {
	for steps, want := range map[string]string{
		"SORTBY 1 @n": `[3, ["n", "[[5,9]]"], ["n", "[40]"], ["n", "[[]]"]]`,
		"LOAD 1 @n LIMIT 0 3 GROUPBY 0 REDUCE SUM 1 @n AS sum": `[1, ["sum", "45"]]`,
	} {
		args := strings.Fields("FT.AGGREGATE j * DIALECT 3 " + steps)
		merging := &command.SearchReads{Shares: make([]command.SearchShare, 3)}
		for i, n := range []string{"40", "[]", "[5,9]"} {
			shard := withRoom(t, 0, "FT.CREATE j ON JSON SCHEMA $.n AS n NUMERIC", fmt.Sprintf(`JSON.SET d%d $ {"n":%s}`, i, n))
			viewWith(shard, command.ReadOptions{Searches: &command.SearchReads{Share: &merging.Shares[i]}}, args...)
		}
		if got, _ := viewWith(withRoom(t, 0), command.ReadOptions{Searches: merging}, args...); replytest.Render(got) != want {
			t.Errorf("%s: got %s, want %s", steps, replytest.Render(got), want)
		}
	}
}
