package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestClusterThatRefusesWrites(t *testing.T) {
	t.Parallel()
	first := newNode(t, "n1").start(t, "--bootstrap", "--stabilization-ms", "50")
	newNode(t, "n2").start(t, "--join", first.resp, "--stabilization-ms", "50")
	expect := func(line string, wantCode int, want ...string) string {
		t.Helper()
		out, errs, code := run(t, strings.Fields("cluster "+line+" --addr "+first.resp)...)
		if code != wantCode {
			t.Fatalf("%s: exit status %d: %s%s", line, code, out, errs)
		}
		testenv.Contains(t, out+errs, want...)
		return out
	}
	expect("check --voters 2 --patience 1m", 0)
	_, err := new(clusterclient.Admin).Do(t.Context(), first.resp, "SETRANGE", "k", "8000000", "x")
	testenv.Must(t, err)

	expect("config set maxmemory 4mb", 1, "writes would get OOM")
	expect("config set maxmemory 100 maxmemory-policy allkeys-lru", 1, "stopped at n2")
	expect("config set maxmemory 4mb maxmemory-policy volatile-lru", 1, "stopped at n1", "refused with OOM")
	expect("check --strict", 0, "healthy")

	expect("config set maxmemory 4mb --force", 0)
	if out := expect("status", 0, "redoubt usage"); !strings.HasPrefix(out, "CRITICAL: writes are refused with OOM") {
		t.Errorf("the status does not begin with the refusal: %s", out)
	}
	if out := expect("check", 0, "refused with OOM"); strings.Contains(out, "healthy") {
		t.Errorf("the plain check says: %s", out)
	}
	expect("transfer-leader", 0)
	expect("config set maxmemory 5mb", 0, "refused with OOM")
	expect("check --strict", 1, "check: writes are refused with OOM")
	expect("check --strict --except health", 0)
	expect("config set maxmemory 20mb", 0)
	expect("config set maxmemory 4mb maxmemory-policy allkeys-lru", 0)
	expect("check --strict", 0, "healthy")

	expect("config set min-replicas-to-write 2 --force", 0)
	expect("status", 0, "CRITICAL: writes are refused with NOREPLICAS")
}
