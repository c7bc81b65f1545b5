package fsm

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The names and order of the events are those of redis-server.
func TestZsetEvents(t *testing.T) {
	testEvents(t, command.EventZset|command.EventGeneric, []eventCase{
		{"ZADD z 1 a 2 b", "zadd z"},
		{"ZADD z 1 a", ""},
		{"ZADD z NX 3 a", ""},
		{"ZADD z XX 1 c", ""},
		{"ZADD z INCR 1 a", "zincr z"},
		{"ZINCRBY z 1 a", "zincr z"},
		{"ZINCRBY z 0 a", ""},
		{"ZREM z none", ""},
		{"ZREM z a", "zrem z"},
		{"ZREM z b", "zrem z, del z"},
		{"ZADD z 1 a 2 b 3 c 4 d 5 e 6 f", "zadd z"},
		{"ZPOPMIN z 0", ""},
		{"ZPOPMIN z", "zpopmin z"},
		{"ZPOPMAX z 2", "zpopmax z"},
		{"ZMPOP 2 none z MIN COUNT 2", "zpopmin z"},
		{"ZMPOP 1 z MAX", "zpopmax z, del z"},
		{"ZADD z 1 a 2 b 3 c", "zadd z"},
		{"ZREMRANGEBYRANK z 5 6", ""},
		{"ZREMRANGEBYRANK z 0 0", "zremrangebyrank z"},
		{"ZREMRANGEBYSCORE z 2 2", "zremrangebyscore z"},
		{"ZREMRANGEBYLEX z - +", "zremrangebylex z, del z"},
		{"ZADD z 1 a 2 b 3 c", "zadd z"},
		{"ZUNIONSTORE d 1 z", "zunionstore d"},
		{"ZINTERSTORE d 1 z", "zinterstore d"},
		{"ZDIFFSTORE d 1 z", "zdiffstore d"},
		{"ZRANGESTORE d z 0 -1", "zrangestore d"},
		{"ZRANGESTORE d z 5 6", "del d"},
		{"ZUNIONSTORE d 1 none", ""},
		{"GEOADD g 13.36 38.11 a 15.08 37.50 b", "zadd g"},
		{"GEOADD g 13.36 38.11 a", ""},
		{"GEOADD g CH 13.37 38.11 a", "zadd g"},
		{"GEOSEARCHSTORE d g FROMLONLAT 15 37 BYRADIUS 200 km", "geosearchstore d"},
		{"GEOSEARCHSTORE d g FROMLONLAT 1 1 BYRADIUS 1 km STOREDIST", "del d"},
		{"GEOSEARCHSTORE d none FROMLONLAT 1 1 BYRADIUS 1 km", ""},
		{"GEORADIUS g 15 37 200 km STORE d", "georadiusstore d"},
		{"GEORADIUSBYMEMBER g a 200 km STOREDIST d", "georadiusstore d"},
		{"GEORADIUS g 15 37 200 km", ""},
		{"GEORADIUS none 1 1 1 km STORE d", "del d"},
	})
}

// Replicas agree after random operations on small and big sorted sets.
func TestRandomZset(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 8))
	r := newReplicas(t)
	r.fewSnapshots = true
	member := func() string { return "m" + strconv.Itoa(rng.IntN(300)) }
	for range testenv.Size(1500, 3000) {
		key := []string{"a", "b", "c"}[rng.IntN(3)]
		args := [][]string{
			{"ZADD", key, strconv.Itoa(rng.IntN(50)), member()},
			{"ZADD", key, "0.5", member(), "-inf", member(), "7", member()},
			{"ZINCRBY", key, "1.25", member()},
			{"ZREM", key, member(), member()},
			{"ZPOPMIN", key, strconv.Itoa(rng.IntN(3))},
			{"ZPOPMAX", key},
			{"ZREMRANGEBYSCORE", key, "3", "4"},
			{"ZREMRANGEBYRANK", key, "5", "7"},
			{"ZREVRANK", key, member()},
			{"ZRANGEBYSCORE", key, "(3", "inf", "LIMIT", "2", "3"},
			{"ZRANDMEMBER", key, "3"},
			{"ZUNIONSTORE", "c", "2", "a", "b", "WEIGHTS", "0.5", "3"},
			{"ZINTERSTORE", "d", "2", "a", "c"},
			{"COPY", "a", "b", "REPLACE"},
		}
		r.do(0, 3, args[[]int{0, 0, 0, 0, 1, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13}[rng.IntN(18)]])
		if r.index%100 == 0 {
			r.agree()
		}
	}
}

// ZRANDMEMBER is roughly uniform.
func TestZrandmember(t *testing.T) {
	m := newMachine()
	execute(t, m, "ZADD z 1 a 2 b 3 c 4 d")
	chosen := map[string]int{}
	for _, line := range []string{"ZRANDMEMBER z -4000", "ZRANDMEMBER z -4000 WITHSCORES"} {
		for _, w := range strings.FieldsFunc(execute(t, m, line), func(c rune) bool { return strings.ContainsRune(`[]", `, c) }) {
			chosen[w]++
		}
	}
	for _, member := range []string{"a", "b", "c", "d"} {
		if n := chosen[member]; n < 1800 || n > 2200 {
			t.Errorf("%s was chosen %d times of 8000", member, n)
		}
	}
}
