package manual

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestFeedsPage runs the program of docs/build/FEEDS.md, with only its addresses changed, and compares its table with
// the data.
func TestFeedsPage(t *testing.T) {
	t.Parallel()
	const python = "/usr/bin/python3" // the one that Debian's python3-redis belongs to
	page, dir := string(testenv.ReadFile(t, "../../docs/build/FEEDS.md")), t.TempDir()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	code := fence.FindStringSubmatch(page)[2]
	for i, addr := range c.Addrs() {
		code = strings.Replace(code, fmt.Sprintf(`10.0.0.%d", 6379`, i+1), strings.Replace(addr, ":", `", `, 1), 1)
	}
	if strings.Contains(code, "10.0.0.") {
		t.Fatal("the program has other addresses")
	}

	want := map[string]string{}
	set := func(key, value string) {
		c.Do("SET", key, value)
		want[key] = value
	}
	awaitTable := func(what string) {
		t.Helper()
		var out []byte
		testcluster.Await(t, "the table is right "+what, func() bool {
			out, _ = exec.Command(python, "-c", `import json, sqlite3, sys
print(json.dumps(dict(sqlite3.connect(sys.argv[1]).execute("SELECT key, value FROM orders"))))`,
				filepath.Join(dir, "orders.db")).CombinedOutput()
			var got map[string]string
			return json.Unmarshal(out, &got) == nil && maps.Equal(got, want)
		}, func() string { return fmt.Sprintf("%.500s\n%s", out, testenv.ReadFile(t, filepath.Join(dir, "log"))) })
	}

	set("order:1", "before the feed")
	set("order:é", "ü")
	c.Do("SET", "user:1", "not fed")
	c.Do(strings.Fields(regexp.MustCompile("`(FEED CREATE [^`]*)`").FindStringSubmatch(page)[1])...)
	program := testcluster.Execute(t, "program", filepath.Join(dir, "log"), "env", "-C", dir, python, "-c", code)
	awaitTable("after the scan")

	program.Kill9()
	c.Do("HSET", "order:2", "paid", "yes")
	want["order:2"] = `{"paid":"yes"}`
	c.Do("DEL", "order:1")
	delete(want, "order:1")
	c.Do("SET", "order:3", "expires", "PX", "1")
	set("order:large", strings.Repeat("x", 5000))
	c.Do("SETRANGE", "order:large", "5000", "patch")
	want["order:large"] += "patch"
	program.Relaunch()
	awaitTable("after a restart")

	c.Leader().Kill9()
	c.Do("FLUSHALL")
	clear(want)
	set("order:4", "after the failover")
	awaitTable("after a failover and a flush")
	if strings.Contains(program.Log(), "FEEDGAP") {
		t.Errorf("the program has started over without a cause: %s", program.Log())
	}

	program.Pause()
	c.Do("FEED", "ALTER", "orders", "MAXBYTES", "64kb")
	set("order:5", "may be the reply to a blocked read")
	c.Do("DEL", "order:4")
	delete(want, "order:4")
	for i := range 10 {
		set("order:6", strings.Repeat(fmt.Sprint(i), 10_000))
	}
	set("order:stale", strings.Repeat("y", 20_000))
	program.Continue()
	awaitTable("after a gap")
	if !strings.Contains(program.Log(), "FEEDGAP") {
		t.Errorf("the program has met no gap: %s", program.Log())
	}
}
