package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCheckConfigRefusesADoubtfulRule(t *testing.T) {
	t.Parallel()
	status, out := runHere("server", "--check-config", "--maxmemory-evict-keys", "cache:* !cache:lock:*")
	if status == 0 {
		t.Error("the check has passed")
	}
	testenv.Contains(t, out, "except(cache:lock:*)", `\x21cache:lock:*`)
	if status, out := runHere("server", "--check-config", "--maxmemory-evict-keys", "volatile(cache:*) except(cache:lock:*)"); status != 0 {
		t.Error(out)
	}
}

func TestRuleOfTheCacheFromAnOperatorsView(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		const setting = "maxmemory-evict-keys"
		n := formCluster(bed, 1, "--maxmemory", "2mb", "--"+setting, "c:* !c:lock:*")[0]
		expect := func(wantStatus int, want []string, args ...string) string {
			t.Helper()
			stdout, stderr, status := n.run(append([]string{"cluster"}, args...)...)
			if status != wantStatus {
				t.Fatalf("%q: exit status %d: %s%s", args, status, stdout, stderr)
			}
			testenv.Contains(t, strings.Join(strings.Fields(stdout+stderr), " "), want...)
			return stdout
		}
		fill := func(count int, options ...string) {
			for i := range count {
				n.expect("OK", append([]string{"SET", "c:page:" + strconv.Itoa(i), strings.Repeat("x", 50_000)}, options...)...)
			}
		}
		testenv.Contains(t, n.ask("CONFIG", "SET", setting, "c:* -c:lock:*"), "ERR CONFIG SET failed", "except(c:lock:*)")
		expect(0, []string{"except(c:lock:*)", "evicts nothing until"}, "status")
		testenv.Contains(t, n.ask("INFO", "memory"), "maxmemory_evict_keys:\r\n")
		n.expect("OK", "SET", "c:lock:1", strings.Repeat("x", 3<<20))
		testenv.Contains(t, n.ask("SET", "c:page", "v"), "OOM")
		n.expect("1", "DEL", "c:lock:1")
		expect(1, []string{"is left empty", "former values again"},
			"config", "set", setting, "c:*", "min-replicas-to-write", "5", "--patience", "1s")
		expect(1, []string{"nothing was changed", "write db1"}, "config", "set", setting, "db1:*", "--force")
		expect(1, []string{"db0 to db15"}, "config", "set", setting, "db16")
		expect(0, nil, "config", "set", setting, "c:*")
		fill(60)
		expect(0, []string{"note: n1 has evicted", "without a TTL by `maxmemory-evict-keys c:*`"}, "status")
		expect(0, nil, "check", "--strict")

		n.expect("OK", "FLUSHALL")
		fill(3, "EX", "1000")
		for _, key := range []string{"c:lock:1", "c:tag:1", "job"} {
			n.expect("OK", "SET", key, "v", "EX", "1000")
		}
		n.expect("1", "PERSIST", "c:tag:1")
		expect(0, []string{"covers 5 of 6 keys", `4 with a TTL, such as "c:lock:1" in db0, "c:page:`, `1 without a TTL, such as "c:tag:1" in db0`},
			"config", "set", setting, "c:*", "--dry-run")
		const safe = "volatile(c:*) except(c:lock:*)"
		expect(0, []string{"covers 3 of 6 keys", "0 without a TTL"}, "config", "set", setting, safe, "--dry-run")
		expect(0, nil, "config", "set", setting, safe)
		fill(200, "EX", "1000")
		n.expect("3", "EXISTS", "c:lock:1", "c:tag:1", "job")
		if out := expect(0, nil, "status"); strings.Contains(out, "without a TTL") {
			t.Errorf("the note outlasts its rule: %s", out)
		}
	})
}
