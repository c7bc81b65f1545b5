package compat

import (
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// boundaryElements returns strings around each size at which an encoding changes, and integers around each width.
func boundaryElements() map[string]string {
	all := map[string]string{}
	// An element's header and trailing length take up to nine bytes, and a node of a list adds seven.
	for _, boundary := range []int{21, 32, 44, 1 << 6, 1 << 7, 1 << 8, 1 << 12, 1 << 13, 1 << 14, 1 << 16} {
		for size := boundary - 21; size <= boundary+2; size++ {
			all[fmt.Sprint("size", size)] = strings.Repeat("x", size)
		}
	}
	for _, size := range []int{2097145, 2097146, 2097147} {
		all[fmt.Sprint("size", size)] = strings.Repeat("x", size)
	}
	for _, bits := range []uint{0, 7, 12, 15, 23, 31, 63} {
		for _, offset := range []int64{-1, 0, 1} {
			n := new(big.Int).Lsh(big.NewInt(1), bits)
			text := n.Add(n, big.NewInt(offset)).String()
			all[text], all["-"+text] = text, "-"+text
		}
	}
	return all
}

// sweptKey is a key with the commands that make and read it.
type sweptKey struct {
	name        string
	write, read []string
	// ambiguous marks a stream that Redis 7.0 and the newer servers cannot exchange.
	ambiguous bool
}

func sweptKeys() (keys []sweptKey) {
	for label, element := range boundaryElements() {
		for i, recipe := range [][2]string{
			{"SET K E", "GET K"}, {"RPUSH K a E E z", "LRANGE K 0 -1"}, {"RPUSH K E", "LINDEX K -1"},
			{"SADD K 5 E", "SORT K ALPHA"}, {"ZADD K 1 a 2 E 3 z", "ZREVRANGE K 0 -1 WITHSCORES"},
			{"HSET K a E E b z 1", "HMGET K a E z"}, {"XADD K 1-1 a E z 1", "XREVRANGE K + -"}, {"XADD K 1-1 E E", "XRANGE K - +"},
		} {
			name := fmt.Sprint(label, ":", i)
			expand := func(line string) []string {
				words := strings.Fields(line)
				words[1] = name
				for j := range words {
					if words[j] == "E" {
						words[j] = element
					}
				}
				return words
			}
			ambiguous := recipe[0][0] == 'X' && (len(element) == 16378 || len(element) == 2097146)
			keys = append(keys, sweptKey{name, expand(recipe[0]), expand(recipe[1]), ambiguous})
		}
	}
	return keys
}

func compareSwept(t *testing.T, way string, keys []sweptKey, original, copied *respclient.Conn) {
	t.Helper()
	for _, k := range keys {
		if want, got := talk.MustDo(t, original, k.read...).Flat(), talk.MustDo(t, copied, k.read...).Flat(); !slices.Equal(got, want) {
			t.Fatalf("%s: %s is %.40q, want %.40q", way, k.name, got, want)
		}
	}
}

func restoreSwept(t *testing.T, keys []sweptKey, from, to *respclient.Conn) {
	t.Helper()
	calls := [][]string{{"FLUSHALL"}}
	for _, k := range keys {
		calls = append(calls, []string{"RESTORE", k.name, "0", talk.MustDo(t, from, "DUMP", k.name).Str})
	}
	talk.SendAll(t, to, calls...)
}

// TestElementSizes moves elements of all critical sizes to and from Redis 7.0 and the servers of REDOUBT_ORACLE.
func TestElementSizes(t *testing.T) {
	testenv.FullOnly(t, "TestPayloadsOfLevel15")
	t.Parallel()
	for _, program := range append([]string{"redis-server"}, filepath.SplitList(os.Getenv("REDOUBT_ORACLE"))...) {
		for _, packedBytes := range []string{"64", "4194304"} {
			t.Run(filepath.Base(program)+"/packs up to "+packedBytes, func(t *testing.T) { sweepSizes(t, program, packedBytes) })
		}
	}
}

func sweepSizes(t *testing.T, program, packedBytes string) {
	source, addr, keys := oracle.Start(t, program, ""), testnode.Start(t), sweptKeys()
	theirs, ours := talk.Dial(t, source), talk.Dial(t, addr)
	isNewer := !strings.HasPrefix(serverField(t, source, "redis_version"), "7.0.")
	talk.SendAll(t, theirs, []string{
		"CONFIG", "SET", "repl-diskless-sync-delay", "0", "hash-max-listpack-value", packedBytes, "zset-max-listpack-value", packedBytes,
	})
	if isNewer {
		talk.SendAll(t, theirs, []string{"CONFIG", "SET", "set-max-listpack-value", packedBytes})
	}
	if packedBytes != "64" { // Without compression, the largest values are imported in parts.
		talk.SendAll(t, theirs, []string{"CONFIG", "SET", "list-max-listpack-size", "-5", "rdbcompression", "no"})
	}
	for _, k := range keys {
		talk.SendAll(t, theirs, k.write)
	}
	talk.SendAll(t, theirs, []string{"SAVE"})
	operator.MustRun(t, "import", filepath.Join(oracle.DirOf(t, theirs), "dump.rdb"), "--addr", addr)
	compareSwept(t, "a file", keys, theirs, ours)
	restoreSwept(t, keys, theirs, ours)
	compareSwept(t, "RESTORE", keys, theirs, ours)
	operator.MustRun(t, "import", source, "--addr", addr, "--remove-all-data")
	talk.SendAll(t, talk.Dial(t, addr), []string{"REPLICAOF", "NO", "ONE"})
	compareSwept(t, "a live import", keys, theirs, talk.Dial(t, addr))

	dir := t.TempDir()
	export := []string{"export", "--addr", addr, "-o", filepath.Join(dir, "dump.rdb")}
	warnings := operator.MustRun(t, export...)
	for _, k := range keys {
		if strings.Contains(warnings, `"`+k.name+`"`) != k.ambiguous {
			t.Errorf("%s is ambiguous: %t, but the export says: %s", k.name, k.ambiguous, warnings)
		}
		if k.ambiguous && isNewer {
			talk.SendAll(t, talk.Dial(t, addr), []string{"DEL", k.name})
		}
	}
	if isNewer {
		keys = slices.DeleteFunc(keys, func(k sweptKey) bool { return k.ambiguous })
		operator.MustRun(t, export...)
	}
	back := talk.Dial(t, oracle.Run(t, program, func(host, port, _ string) []string {
		return []string{"--port", port, "--bind", host, "--dir", dir, "--save", "", "--sanitize-dump-payload", "yes"}
	}))
	testcluster.Await(t, "the export is loaded", func() bool { return !talk.MustDo(t, back, "DBSIZE").IsError() })
	compareSwept(t, "an export", keys, theirs, back)
	restoreSwept(t, keys, talk.Dial(t, addr), back)
	compareSwept(t, "DUMP", keys, theirs, back)
}
