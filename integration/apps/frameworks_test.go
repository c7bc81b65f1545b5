package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// framework is a program that uses the cache of a web framework.
type framework struct {
	name    string // as the table of the manual has it
	command []string
	// carelessRule names too much, and carelessLoss is what the program then loses. They show that its checks can fail.
	carelessRule, carelessLoss string
}

var frameworks = []framework{
	{"Django", []string{debianPython, "-B", "programs/cache_django.py"}, "volatile(:1:*)", "page lock session"},
	{"Rails", []string{"ruby", "programs/cache_rails.rb"}, "volatile(cache:*)", "page lock session"},
	{"Laravel", []string{"php", "programs/cache_laravel.php"}, "laravel_database_*", "page lock tag session"},
	{"Symfony", []string{"php", "programs/cache_symfony.php"}, "db0", "page lock tag session"},
	{"Keyv", []string{"node", "programs/cache_keyv.js"}, "volatile(db0)", "page session"},
}

// TestFrameworksKeepWhatIsNoCache tries the rules of docs/build/CACHE.md. Each program takes a lock, tags an item and
// opens a session at APP_ADDR, as far as its framework has those. It then caches APP_PAGES pages of APP_PAGE_BYTES each,
// and fails if a write does. At the end it prints what it has lost: "page" for the first page, "lock", "tag" and "session".
func TestFrameworksKeepWhatIsNoCache(t *testing.T) {
	testenv.FullOnly(t, "TestChangedSettingsTakeEffect of cmd/redoubt")
	if _, err := os.Stat("programs/node_modules"); err != nil {
		testenv.Skipf(t, "scripts/test-deps.sh --applications installs what is needed: %v", err)
	}
	for _, f := range frameworks {
		t.Run(f.name, func(t *testing.T) {
			c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--maxmemory", "2mb"}})
			if rule := f.ruleInManual(t); f.lossUnder(t, c, rule) != "page" {
				t.Errorf("the rule %q must evict the pages and nothing else", rule)
			}
			if f.lossUnder(t, c, f.carelessRule) != f.carelessLoss {
				t.Errorf("the rule %q does not lose %q, so the test proves too little", f.carelessRule, f.carelessLoss)
			}
		})
	}
}

func (f framework) ruleInManual(t *testing.T) string {
	row := regexp.MustCompile(`(?m)^\| ` + f.name + " [^|]*\\| `([^`]+)` \\|")
	match := row.FindStringSubmatch(testenv.ReadText(t, root+"/docs/build/CACHE.md"))
	if match == nil {
		t.Fatal("the manual has no rule for this framework")
	}
	return match[1]
}

// lossUnder runs the program on an empty cluster with the rule, where it writes eight times maxmemory.
func (f framework) lossUnder(t *testing.T, c *testcluster.Cluster, rule string) string {
	addr := c.Leader().RespAddr
	c.Do("FLUSHALL")
	operator.MustRun(t, "cluster", "config", "set", "maxmemory-evict-keys", rule, "--addr", addr)
	var errs testenv.Output
	cmd := exec.CommandContext(t.Context(), f.command[0], f.command[1:]...)
	cmd.Env = append(os.Environ(), "APP_ADDR="+addr, "APP_PAGES=1000", "APP_PAGE_BYTES=16384")
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v (scripts/test-deps.sh --applications installs what is needed)\n%s%s", err, out, &errs)
	}
	loss := strings.Join(strings.Fields(string(out)), " ")
	t.Logf("under %q the program has lost: %s", rule, loss)
	return loss
}
