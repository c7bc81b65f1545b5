package aclsync

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestRulesOfTimeSeriesWaitForTheirLevel(t *testing.T) {
	store, cluster, table := &memoryStore{}, &fakeCluster{parse(t, "a")}, command.NewTable()
	table.Add(&command.Spec{Name: "ts.add", Group: "timeseries"})
	start := func(level uint32, file, want string) {
		t.Helper()
		s := New(Config{
			Users: parse(t, file), RequirePass: func() string { return "" }, Store: store,
			Commands: acl.NewCommands(table), Logger: slog.New(slog.DiscardHandler),
		})
		s.LimitTo(level)
		testenv.Must(t, s.Sync(t.Context(), cluster))
		rules := func(users *acl.Users) string { return strings.Join(users.Get("a").Rules(), " ") }
		if got := rules(cluster.users); got != rules(parse(t, want)) || len(s.Problems(cluster.users)) > 0 {
			t.Errorf("level %d: %s; problems: %q", level, got, s.Problems(cluster.users))
		}
	}
	const file = "a on +@all -@timeseries (~k +TS.ADD)"
	start(release.Level050, "a", "a")
	start(release.Level050, file, "a on +@all (~k)")
	start(release.Level060, file, file)
}
