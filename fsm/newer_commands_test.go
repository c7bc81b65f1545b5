package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Below release.LevelCommands, new commands and options fail exactly as in older builds.
func TestLevelCommands(t *testing.T) {
	r := newReplicas(t)
	for _, m := range r.m {
		m.setLevel(release.LevelCommands - 1)
	}
	for line, want := range map[string]string{
		"XADD s ACKED * f v":                         "Invalid stream ID",
		"XADD s IDMP p i * f v":                      "Invalid stream ID",
		"XREAD STREAMS s +":                          "Invalid stream ID",
		"XTRIM s MAXLEN 1 KEEPREF":                   command.ErrSyntax,
		"ZUNIONSTORE d 1 z AGGREGATE COUNT":          command.ErrSyntax,
		"GEOSEARCHSTORE d z BYPOLYGON 3 1 1 2 2 3 1": command.ErrSyntax,
		"HSETEX h NX FIELDS 1 f v":                   "unknown argument: NX",
	} {
		r.expect(line, want)
	}
	for name := range strings.FieldsSeq("increx delifeq lmovem blmovem sdiffcard sunioncard xnack xcfgset xidmprecord") {
		r.expect("EVAL return(redis.call(ARGV[1])) 0 "+name, "Unknown Redis command")
	}
	r.expect("RESTORE s 0", "OK", newerStream())
	r.expect("XINFO GROUPS s", `"consumers", 2`)
	r.expect("XINFO STREAM s", `"0-0", "groups"`)
}

// Below release.LevelCompat, logs replay as in older builds. The scripts cover the corrected behaviour.
func TestLevelCompat(t *testing.T) {
	r := newReplicas(t)
	for _, m := range r.m {
		m.setLevel(release.LevelCompat - 1)
	}
	for _, c := range [][2]string{
		{"SET k v", "OK"},
		{"DELEX k IFDEQ 1", "ERR digest must be"},
		{"HGETEX k FIELDS 0 a", "invalid number of fields"},
		{"HEXPIRE h 1 FIELDS 1 a NX", "must match the number"},
		{"EVAL return(#redis.pcall('HGETEX','h','EX',1,'FIELDS').err) 0", "(integer) 29"},
		{"XDELEX k IDS 1 1 IDS 1 1", command.ErrSyntax},
		{"XADD s 1 f v", "1-0"},
		{"XDELEX s ACKED IDS 1 1", "[2]"},
		{"XGROUP CREATE s g 0", "OK"},
		{"XREADGROUP GROUP g c STREAMS s >", "1-0"},
		{"XDEL s 1", "(integer) 1"},
		{"XDELEX s ACKED IDS 2 1 9", "[-1, -1]"},
		{"XREADGROUP GROUP g c CLAIM 0 STREAMS s >", "(nil array)"},
		{"XPENDING s g", "[0, "},
	} {
		r.expect(c[0], c[1])
	}
}

func TestClaimSkipsALimitedNumberOfDeletedEntries(t *testing.T) {
	r := newReplicas(t)
	r.run("EVAL", "for i = 1, 150 do redis.call('XADD', 's', i, 'f', 'v') end", "0")
	r.expect("XGROUP CREATE s g 0", "OK")
	r.expect("XREADGROUP GROUP g c STREAMS s >", "150-0")
	r.expect("XTRIM s MAXLEN 1", "149")
	r.expect("XREADGROUP GROUP g d CLAIM 0 STREAMS s >", "150-0")
	r.expect("XPENDING s g", `[["c", "100"], ["d", "1"]]`)
	r.agree()
}

// newerStream returns the payload of an imported Redis 8.8 stream with a released entry and a producer.
func newerStream() string {
	n := rdbtest.NewerValues()[1]
	return string(rdb.DowngradePayload([]byte(rdbtest.Seal(append([]byte{n.Type}, n.Body...), n.Version))))
}

func TestPayloadsKeepProducersAndReleasedEntries(t *testing.T) {
	r := newReplicas(t)
	r.expect("RESTORE s 0", "OK", newerStream())
	id := r.replyOf("XADD s IDMP p new * f v")
	r.expect("EVAL return(redis.call('RESTORE','t',0,redis.call('DUMP','s'))) 0", "OK")
	r.expect("XADD t IDMP p new * f v", id)
	r.expect("XINFO STREAM t", `"iids-added", 2, "iids-duplicates", 2`)
	r.expect("XINFO STREAM t FULL", `"nacked-count", 1`)
	r.expect("XINFO GROUPS t", `"consumers", 1`)
}

func TestIdempotentIDsExpire(t *testing.T) {
	r := newReplicas(t)
	first := r.replyOf("XADD s IDMP p i * f v")
	r.replyOf("XADD s IDMP q i * f v")
	r.now += 99_000
	r.expect("XADD s IDMP p i * f v", first)
	r.replyOf("XADD s IDMP p later * f v")
	r.now += 1_000
	r.expect("XINFO STREAM s", `"pids-tracked", 1, "iids-tracked", 1`)
	before := *r.m[0].core.DBs[0].Total
	r.replyOf("XADD s IDMP p i * f v")
	r.expect("XLEN s", "4")
	if after := *r.m[0].core.DBs[0].Total; after.Bytes >= before.Bytes {
		t.Errorf("expired IDs stay in memory: %+v, before %+v", after, before)
	}
	r.agree()
}

func TestEventsOfNewerCommands(t *testing.T) {
	testEvents(t, command.EventString|command.EventGeneric|command.EventList|command.EventStream, []eventCase{
		{"INCREX n EX 100", "incrby n, expire n"},
		{"INCREX n UBOUND 1", ""},
		{"INCREX n BYFLOAT 1 PERSIST", "incrbyfloat n, persist n"},
		{"DELIFEQ n 2", "del n"},
		{"RPUSH a 1 2", "rpush a"},
		{"LMOVEM a b LEFT RIGHT COUNT 2 OBO", "rpush b, lpop a, del a"},
		{"LMOVEM b b LEFT RIGHT COUNT 2 OBO", "rpush b, lpop b"}, // the order of LMOVE
		{"XADD s IDMP p i ACKED MAXLEN 0 * f v", "xadd s, xtrim s"},
		{"XADD s IDMP p i * f v", ""},
	})
}

func TestPropagateNewerCommands(t *testing.T) {
	m, emitted := effectsOf(t)
	m.setLevel(release.LevelCommands)
	const release = "XCLAIM s g  0 1-0 TIME 0 RETRYCOUNT 0 FORCE JUSTID"
	for _, tc := range []eventCase{
		{"INCREX n PX 5", "SELECT 0 | SET n 1 PXAT 1700000000005"},
		{"XADD s KEEPREF 1 f v", "XADD s 1-0 f v"},
		{"XGROUP CREATE s g 5", "XGROUP CREATE s g 5"},
		{"XNACK s g FAIL IDS 1 1 FORCE", release},
		{"XADD s ACKED MAXLEN 0 2 f v", "MULTI | XADD s MAXLEN 2 2-0 f v | XDEL s 2-0 | EXEC"},
		{"XTRIM s DELREF MAXLEN 0", "MULTI | XACK s g 1-0 | XTRIM s MAXLEN 0 | EXEC"},
		{"XADD s IDMPAUTO p * f v", "XADD s 1700000000000-0 f v"},
		{"XADD s IDMPAUTO p * f v", ""},
		{"XCFGSET s IDMP-MAXSIZE 5", ""},
	} {
		*emitted = ""
		execute(t, m, tc.line)
		if *emitted != tc.want {
			t.Errorf("%s emits %q, want %q", tc.line, *emitted, tc.want)
		}
	}
}
