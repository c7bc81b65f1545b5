package archtest

import (
	"slices"
	"strings"
	"testing"
)

// rule says what the packages at dir and below may import of this module, unless a more specific rule applies. A
// pattern that ends in /... stands for a directory and everything below it.
type rule struct {
	dir string
	may []string
}

// rules fix the direction of imports. Package fsm imports none of the other layers; within it, the commands import
// engine, which imports store. Package cluster imports fsm and transport. Package resp imports only fsm's shared types,
// and reaches the cluster through its own interface.
var rules = []rule{
	{"fsm/command", []string{"internal/bufpool"}},
	{"fsm/slots", nil},
	{"fsm/store", []string{"fsm/command", "fsm/internal/...", "fsm/rdb"}},
	{"fsm/engine", []string{"fsm/acl", "fsm/command", "fsm/internal/...", "fsm/rdb", "fsm/store", "internal/glob", "internal/heaproom"}},
	{"fsm/commands", []string{"fsm/command", "fsm/commands/cmdutil", "fsm/engine", "fsm/internal/...", "fsm/rdb", "fsm/store", "internal/glob"}},
	{"fsm/script", []string{"fsm/acl", "fsm/command", "fsm/commands/cmdutil", "fsm/engine", "fsm/internal/...", "fsm/rdb", "fsm/store", "internal/glob", "internal/splitargs"}},
	{"fsm", []string{"fsm/...", "internal/glob", "internal/splitargs"}},
	{"transport", []string{"transport/...", "internal/sockio"}},
	{"cluster", []string{"internal/heaproom", "cluster/internal/...", "fsm", "fsm/command", "fsm/rdb", "fsm/redisimport", "internal/defaults", "internal/redislink", "internal/tick", "transport"}},
	{"cluster/internal", []string{"fsm", "fsm/acl", "fsm/command"}},
	{"cluster/shard", []string{"cluster", "fsm", "fsm/command", "internal/definitions", "internal/tick", "transport"}},
	{"cluster/storage", []string{"cluster/storage/...", "internal/bufpool", "internal/tick"}},
	{"cluster/simtest", []string{"internal/testenv", "cluster", "cluster/internal/poison", "cluster/internal/rollback", "cluster/shard", "fsm", "fsm/command", "transport"}}, // a helper of tests
	{"resp", []string{"fsm/acl", "fsm/command/...", "resp/...", "internal/sockio", "internal/tick", "internal/bufpool", "internal/config", "internal/glob", "internal/sysinfo", "internal/respclient", "internal/splitargs"}},
	{"resp/hotkeys", []string{"fsm/command", "resp/topology", "resp/wire"}},
	{"resp/slotstats", []string{"fsm/command", "resp/topology", "resp/wire"}},
	{"resp/reshard", []string{"fsm/command", "resp/topology", "resp/wire"}},
	{"resp/info", []string{"fsm/command", "internal/config", "internal/sysinfo", "internal/splitargs", "resp/pubsub", "resp/stats", "resp/topology", "resp/tracking", "resp/wire"}},
	{"resp/listen", []string{"internal/config"}},
	{"resp/migrate", []string{"fsm/command", "internal/respclient", "resp/wire"}},
	{"resp/rename", []string{"fsm/command", "internal/config"}},
	{"resp/undo", []string{"fsm/command", "resp/wire"}},
	{"resp/wire", []string{"fsm/acl", "fsm/command", "internal/splitargs", "internal/bufpool", "internal/heaproom"}},
	{"resp/netpoll", []string{"internal/sockio"}},
	{"resp/cmdinfo", []string{"fsm/command/...", "resp/wire"}},
	{"resp/stats", []string{"fsm/command", "internal/config", "resp/wire"}},
	{"resp/topology", []string{"resp/wire"}},
	{"resp/sentinel", []string{"resp/topology", "resp/wire"}},
	{"resp/output", []string{"internal/config", "resp/wire"}},
	{"resp/pubsub", []string{"fsm/command", "internal/glob", "resp/output"}},
	{"resp/tracking", []string{"fsm/command", "internal/config", "resp/output"}},
	{"resp/replication", []string{"fsm/command", "internal/config", "resp/output", "resp/stats"}},
	{"resp/auth", []string{"fsm/acl", "fsm/command", "internal/config"}},
	{"resp/pause", []string{"fsm/command"}},
	{"resp/resptest", []string{"fsm/...", "resp", "resp/auth", "resp/info", "resp/listen", "resp/rename", "resp/replication", "resp/stats", "resp/wire", "internal/..."}},
	{"cmd", []string{"internal/...", "cluster", "cluster/storage", "fsm/slots", "resp/info"}},
	{"internal/aclsync", []string{"fsm/acl"}},
	{"internal/server", []string{"internal/aclsync", "internal/atomicfile", "internal/client", "cluster", "cluster/shard", "cluster/storage", "fsm/...", "internal/gctuner", "internal/join", "internal/tick", "internal/config", "internal/sysinfo", "internal/metrics", "internal/respclient", "internal/splitargs", "internal/certreload", "internal/adminhttp", "internal/history", "resp", "resp/auth", "resp/info", "resp/listen", "resp/rename", "resp/replication", "resp/stats", "transport"}},
	{"deploy", nil}, // tools of the release
	{"integration", []string{"integration/...", "internal/...", "fsm/command"}}, // sees the program from outside
	{"internal/join", []string{"cluster", "cluster/storage", "fsm", "internal/respclient", "internal/tick", "transport"}},
	{"internal", []string{"internal/...", "fsm/command/..."}},
	{"internal/history", []string{"cluster", "internal/tick", "resp/info"}},
	{"internal/metrics", []string{"cluster", "cluster/storage", "fsm/slots", "resp/info"}},
	{"internal/terminal", nil},
	tool("client", "cluster"),
	tool("shardmap"),
	tool("admin", "internal/shardadmin", "cluster", "fsm/command"),
	tool("backup", "internal/atomicfile", "cluster", "fsm/...", "resp"),
	tool("certgen"),
	tool("devcluster", "internal/config", "internal/shardadmin", "cluster", "cluster/storage"),
	tool("importer", "internal/bufpool", "internal/redislink", "internal/splitargs", "cluster", "fsm/...", "resp", "resp/sentinel"),
	tool("inspect", "cluster", "cluster/storage", "fsm/..."),
	tool("recovery", "cluster", "cluster/storage", "fsm"),
	tool("rolling", "internal/admin", "internal/shardadmin", "cluster"),
	tool("shardadmin", "fsm/acl", "internal/definitions"),
}

// tool returns the rule of a package behind a subcommand. Only those that work on a data directory know the storage,
// and none knows the server.
func tool(name string, may ...string) rule {
	return rule{"internal/" + name, append(may, "internal/certreload", "internal/client", "internal/respclient", "internal/shardmap", "internal/terminal", "internal/tick")}
}

func ruleOf(dir string) (rule, bool) {
	var best rule
	found := false
	for _, r := range rules {
		if (dir == r.dir || strings.HasPrefix(dir, r.dir+"/")) && len(r.dir) >= len(best.dir) {
			best, found = r, true
		}
	}
	return best, found
}

func (r rule) allows(dir string) bool {
	if dir == "fsm/slots" { // It imports nothing, and every layer above the transport speaks of slots.
		return r.dir != "transport"
	}
	for _, may := range r.may {
		below, all := strings.CutSuffix(may, "/...")
		if dir == may || all && (dir == below || strings.HasPrefix(dir, below+"/")) {
			return true
		}
	}
	return false
}

func TestImportsRunOneWay(t *testing.T) {
	for _, f := range sources(t, ".") {
		r, ok := ruleOf(f.dir)
		if !ok {
			t.Errorf("%s: no rule for this directory: say in rules what it may import", f.dir)
			continue
		}
		for _, im := range f.tree.Imports {
			dir, ours := strings.CutPrefix(strings.Trim(im.Path.Value, `"`), module+"/")
			if ours && !r.allows(dir) {
				t.Errorf("%s: %s must not import %s", f.position(im), r.dir, dir)
			}
		}
	}
}

// Only cmd knows cobra, and it has none of the means to do a command's work: sockets, processes, locks and retry loops.
func TestCmdOnlyWires(t *testing.T) {
	work := []string{"net", "os/exec", "sync", "sync/atomic", module + "/internal/respclient", module + "/internal/tick"}
	for _, f := range sources(t, ".") {
		inCmd := strings.HasPrefix(f.dir, "cmd/")
		if inCmd && f.tree.Name.Name != "main" {
			t.Errorf("%s: libraries belong in internal", f.dir)
		}
		for _, path := range f.imports() {
			if inCmd && slices.Contains(work, path) || !inCmd && strings.HasPrefix(path, "github.com/spf13/cobra") {
				t.Errorf("%s/%s must not import %s", f.dir, f.name, path)
			}
		}
	}
}

func TestRules(t *testing.T) {
	for _, tc := range []struct {
		from, to string
		want     bool
	}{
		{"fsm", "fsm/command", true},
		{"fsm/internal/zset", "fsm/command", true},
		{"fsm", "cluster", false},
		{"fsm/command", "internal/glob", false},
		{"cluster", "cluster/storage", false},
		{"cluster/storage", "cluster", false},
		{"cluster", "resp", false},
		{"resp", "fsm", false},
		{"resp", "cluster", false},
		{"transport", "fsm", false},
		{"internal/server", "resp", true},
		{"internal/importer", "internal/server", false},
		{"internal/terminal", "internal/client", false},
		{"internal/config", "resp", false},
	} {
		r, ok := ruleOf(tc.from)
		if got := ok && r.allows(tc.to); got != tc.want {
			t.Errorf("%s may import %s: %v", tc.from, tc.to, got)
		}
	}
	if _, ok := ruleOf("fsmother"); ok {
		t.Error("a rule took a directory whose name only begins like its own")
	}
}
