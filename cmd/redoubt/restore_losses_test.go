package main

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestRestoreOfKeysDeletesNoLivingKey(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		n, file := formCluster(bed, 1)[0], filepath.Join(t.TempDir(), "backup.rdb")
		n.awaitReply("OK", "SET", "session", "good", "EX", "30")
		n.expect("OK", "SET", "gone", "good", "EX", "30")
		n.expect("1", "HSETEX", "hash", "EX", "30", "FIELDS", "1", "f", "good")
		n.mustRun("backup", "-o", file)
		n.expect("OK", "SET", "session", "bad")
		n.expect("0", "HSET", "hash", "f", "bad")
		time.Sleep(time.Minute)

		restore := []string{"restore", file, "--yes", "--keys"}
		for _, key := range []string{"session", "hash"} {
			n.expectTool(1, append(restore, key), "--shift-deadlines", "--lose-living-keys", "nothing was changed")
			n.expect("1", "EXISTS", key)
		}
		n.expectTool(0, append(restore, "gone"), "1 expired")
		n.expectTool(0, append(restore, "session", "--shift-deadlines"))
		n.expect("good", "GET", "session")
		n.expectTool(0, append(restore, "*", "--lose-living-keys"))
		n.expect("0", "EXISTS", "session", "hash")
	})
}

func TestExportFailsUnlessItKeepsEverything(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ commands, flags, accepts string }{
		"field TTLs": {"HSETEX h EX 3600 FIELDS 1 f v", "", "--lose-field-ttls"},
		"producers":  {"XADD s IDMP p 1 * f v", "", "--lose-stream-state"},
		"indexes":    {"FT.CREATE i SCHEMA f TEXT", "", "--lose-indexes"},
		"synonyms":   {"FT.CREATE i SCHEMA f TEXT;FT.SYNUPDATE i g a b", "--for-redis-search", "--lose-indexes"},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				n, file := formCluster(bed, 1)[0], filepath.Join(t.TempDir(), "export.rdb")
				export := append([]string{"export", "-o", file}, strings.Fields(c.flags)...)
				n.awaitReply("OK", "XGROUP", "CREATE", "read", "g", "0", "MKSTREAM")
				n.ask("XADD", "read", "*", "f", "v")
				n.ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", "read", ">")
				n.mustRun(export...)
				if err := os.Remove(file); err != nil {
					t.Fatal(err)
				}
				for line := range strings.SplitSeq(c.commands, ";") {
					n.ask(strings.Fields(line)...)
				}
				n.expectTool(1, export, c.accepts)
				if _, err := os.Stat(file); err == nil {
					t.Error("a file was written")
				}
				n.expectTool(0, append(export, c.accepts), "warning")
			})
		})
	}
}

func TestRestoreRefusesWhatWouldBeEvicted(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		n, file := formCluster(bed, 1)[0], filepath.Join(t.TempDir(), "backup.rdb")
		n.awaitReply("OK", "SET", "large", strings.Repeat("v", 3<<20))
		n.mustRun("backup", "-o", file)
		n.expect("OK", "FLUSHALL")
		n.expect("OK", "CONFIG", "SET", "maxmemory", "2mb", "maxmemory-policy", "allkeys-lru")
		n.expectTool(1, []string{"restore", file}, "--lose-evicted-keys", "the data is unchanged")
		n.expectTool(0, []string{"restore", file, "--lose-evicted-keys"}, "evicts keys")
	})
}

func TestChosenStreamsKeepTheirProducersOrFail(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		n, file := formCluster(bed, 1)[0], filepath.Join(t.TempDir(), "backup.rdb")
		n.awaitReply("0", "DBSIZE")
		first := n.ask("XADD", "small", "IDMPAUTO", "p", "*", "f", "v")
		for id := range "12345" {
			n.ask("XADD", "large", "IDMP", "p", strconv.Itoa(id), "*", "f", incompressible(1<<20))
		}
		n.mustRun("backup", "-o", file)
		n.expect("OK", "FLUSHALL")
		restore := []string{"restore", file, "--yes", "--keys"}
		n.expectTool(0, append(restore, "small"))
		n.expect(first, "XADD", "small", "IDMPAUTO", "p", "*", "f", "v")
		n.expectTool(1, append(restore, "large"), "--lose-stream-state", "nothing was changed")
		n.expectTool(0, append(restore, "large", "--lose-stream-state"))
		n.expect("5", "XLEN", "large")
	})
}

func incompressible(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.Read(b) // It never fails.
	return string(b)
}

func TestImportOfFieldTTLsIsRefusedBeforeItWrites(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		n, file := formCluster(bed, 1)[0], filepath.Join(t.TempDir(), "backup.rdb")
		n.awaitReply("1", "HSETEX", "hash", "EX", "3600", "FIELDS", "1", "f", "v")
		n.mustRun("backup", "-o", file)
		n.expect("OK", "FLUSHALL")
		n.expectTool(1, []string{"import", file}, "TTLs of hash fields", "--skip-unsupported")
		n.expect("0", "DBSIZE")
	})
}
