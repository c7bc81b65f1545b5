package fsm

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// packedPrograms has commands for each type that packs. K stands for a key, M for a member, V for a value and N for a
// small number.
var packedPrograms = map[string]string{
	"hash": "HSET K M V|HSET K M V M V M V|HSETNX K M V|HINCRBY K M N|HDEL K M M|HGETALL K|HRANDFIELD K N WITHVALUES|" +
		"HSCAN K 0 COUNT 2|HGETDEL K FIELDS 1 M|HMGET K M M",
	"set": "SADD K M|SADD K M M M M|SREM K M M|SPOP K|SPOP K 2|SMOVE K K M|SMEMBERS K|SRANDMEMBER K N|SSCAN K 0 COUNT 2|" +
		"SINTER K K K|SUNION K K|SDIFF K K|SUNIONSTORE K K K|SINTERCARD 2 K K|SMISMEMBER K M M|ZINTER 2 K K|SORT K ALPHA",
	"list": "LPUSH K V|RPUSH K M M M|LPUSH K M M|LPOP K|RPOP K 2|LMOVE K K LEFT RIGHT|RPOPLPUSH K K|LSET K N V|" +
		"LMOVEM K K LEFT LEFT COUNT 2 BULK|LINSERT K AFTER M V|LREM K N M|LTRIM K 1 -2|LRANGE K 0 -1|LPOS K M|" +
		"LMPOP 2 K K RIGHT|SORT K ALPHA STORE K",
	"zset": "ZADD K N M|ZADD K N M N M N M|ZINCRBY K N M|ZREM K M|ZPOPMIN K|ZRANGE K 0 -1 WITHSCORES|ZUNIONSTORE K 2 K K",
}

const packedProgramsCommon = "COPY K K REPLACE|RENAME K K|EXPIRE K 100|PERSIST K|OBJECT ENCODING K|MEMORY USAGE K|DUMP K"

// packedKeys differ in length, which decides where a packed value starts.
var packedKeys = []string{"a", "key2", "key three"}

// commandMaker fills in commands. Its limits differ between runs, so that values stay in each form for some time.
type commandMaker struct {
	*rand.Rand
	members, bytesMax, textsIn int
}

func (g commandMaker) fill(line string) []string {
	args := strings.Fields(line)
	for i, arg := range args {
		switch arg {
		case "K":
			args[i] = packedKeys[g.IntN(len(packedKeys))]
		case "N":
			args[i] = strconv.Itoa(g.IntN(9) - 4)
		case "V":
			args[i] = benchValue(g.IntN(g.bytesMax))
		case "M":
			n := g.IntN(g.members)
			args[i] = strconv.Itoa(n - 3)
			if n%g.textsIn == g.textsIn-1 {
				args[i] += benchValue(n * 7 % min(g.bytesMax, 80))
			}
		}
	}
	return args
}

// unpackAll replaces the packed items, and returns how many there were.
func unpackAll(m *machine) (n int) {
	for _, key := range packedKeys {
		if it := itemOf(m, key); it != nil && it.Packed() {
			big := store.NewBigItem(key, it.Value().Share(m.core.Gen), it.ExpireAt(), m.core.Gen)
			big.Version = it.Version
			m.core.DBs[0].Put(m.core.Hash.Sum([]byte(key)), big)
			n++
		}
	}
	return n
}

// TestPackedEqualsUnpacked runs random commands on a machine that packs, and on one whose items are unpacked after each
// command. The first one is now and then replaced by its snapshot, which is written some commands after it was taken.
func TestPackedEqualsUnpacked(t *testing.T) {
	for name, program := range packedPrograms {
		t.Run(name, func(t *testing.T) {
			lines := slices.Concat(strings.Split(program, "|"), strings.Split(program+"|"+packedProgramsCommon, "|"))
			unpacked := 0
			for seed := range uint64(20) {
				rng := rand.New(rand.NewPCG(seed, 1))
				oneOf := func(n ...int) int { return n[rng.IntN(len(n))] }
				g := commandMaker{rng, oneOf(6, 40, 200), oneOf(10, 70, 700), oneOf(1, 9, 1000)}
				packs, plain := machineAt(t, LevelNewest), machineAt(t, LevelNewest)
				for range 4 {
					held, want := packs.Snapshot(), snapshotOf(t, plain)
					for range 60 {
						args := g.fill(lines[g.IntN(len(lines))])
						got, want := replytest.Render(call(t, packs, args...)), replytest.Render(call(t, plain, args...))
						unpacked += unpackAll(plain)
						gotBytes, wantBytes := packs.core.DBs[0].Bytes, plain.core.DBs[0].Bytes
						if got != want || gotBytes != wantBytes {
							t.Fatalf("seed %d: %q: %s and %d bytes, want %s and %d", seed, args, got, gotBytes, want, wantBytes)
						}
					}
					if !bytes.Equal(snapshotBytes(t, held), want) {
						t.Fatalf("seed %d: the snapshots differ", seed)
					}
					if g.IntN(2) == 0 {
						packs = restored(t, snapshotOf(t, packs))
					}
				}
			}
			if unpacked < 50 {
				t.Errorf("only %d items were packed", unpacked)
			}
		})
	}
}

// TestOneObjectForEachKey counts what the garbage collector has to mark, after commands and after a restore.
func TestOneObjectForEachKey(t *testing.T) {
	const keys = 2000
	for _, s := range shapes {
		m := machineWith(t, keys, append([]string{s.create[0], "EXPIRE K 100"}, s.create[1:]...))
		loaded, objects, _ := heapOf(func() *machine { return restored(t, snapshotOf(t, m)) })
		if objects > 1.5*keys {
			t.Errorf("%s: %.1f objects for each key", s.name, objects/keys)
		}
		for _, m := range []*machine{m, loaded} {
			if !itemOf(m, "bull:mail:0").Packed() {
				t.Errorf("%s is not packed", s.name)
			}
		}
	}
}
