package migration

import (
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
)

// withInfo serves a source whose INFO is that of a plain master, with more fields and without the section Keyspace.
func withInfo(t *testing.T, source, more string) string {
	info := "redis_version:7.0.15\r\nrole:master\r\n" + more
	return serveAltered(t, source, func(words []string) string {
		if words[0] == "INFO" {
			return fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
		}
		return ""
	})
}

func TestScanRefusesWhatItCannotSee(t *testing.T) {
	t.Parallel()
	source, limited := startSource(t, noPsync...), startSource(t, noPsync...)
	ask(t, source, "SET k v")
	ask(t, limited, "SET k v", "SELECT 1", "SET hidden v", "ACL SETUSER default -select")
	for want, addr := range map[string]string{
		"from 1 on are not copied": withInfo(t, limited, ""), "is KeyDB": withInfo(t, source, "mvcc_depth:0\r\n"),
	} {
		to := testnode.Start(t)
		operator.MustFail(t, want, "import", addr, "--addr", to, "--dry-run")
		operator.MustFail(t, want, "import", addr, "--addr", to)
		wantReply(t, to, "DBSIZE", "0")
		operator.MustRun(t, "import", addr, "--addr", to, "--skip-unsupported")
		wantReply(t, to, "GET k", "v")
	}
}

func TestRunningSourceKeepsItsProtectedKeysFromEviction(t *testing.T) {
	t.Parallel()
	to := testnode.Start(t)
	ask(t, to, "CONFIG SET maxmemory-policy allkeys-lru")
	operator.MustFail(t, "BLESS", "import", withInfo(t, startSource(t), "blessed_keys:1\r\n"), "--addr", to)
	wantReply(t, to, "SET k v", "OK")
}

func TestRelayRefusesKeyDB(t *testing.T) {
	t.Parallel()
	source, to := withInfo(t, startSource(t), "mvcc_depth:0\r\n"), startShards(t)
	operator.MustFail(t, "is KeyDB", "import", source, "--addr", to, "--dry-run")
	operator.MustFail(t, "would be incomplete", "import", source, "--addr", to)
}
