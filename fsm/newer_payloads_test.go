package fsm

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	versionOfRedis8  = 14
	versionOfValkey9 = 80
)

func replicasAt(t *testing.T, l Level) *replicas {
	r := newReplicas(t)
	for _, m := range r.m {
		m.setLevel(l)
	}
	return r
}

func (r *replicas) expectError(want string, args ...string) {
	r.t.Helper()
	if got := r.run(args...); !got.IsError() || got.Str != want {
		r.t.Errorf("%.80q: %q, want %q", args, got.Text(), want)
	}
}

// TestMigrateFromNewerServers in integration/compat records the payloads, under -rewrite.
func TestRestoreOfRecordedPayloads(t *testing.T) {
	for _, server := range []string{"redis-server", "valkey-server"} {
		var values []struct {
			Name    string
			Payload []byte
			Replies [][2]string
		}
		testenv.Must(t, json.Unmarshal(testenv.ReadFile(t, "testdata/payloads/"+server+".json"), &values))
		for _, v := range values {
			t.Run(server+"/"+v.Name, func(t *testing.T) {
				replicasAt(t, release.LevelNewerPayloads-1).expectError(cmdutil.ErrDumpChecksum, "RESTORE", "k", "0", string(v.Payload))
				r := newReplicas(t)
				r.expect("RESTORE k 0", "OK", string(v.Payload))
				for _, reply := range v.Replies {
					r.expect(reply[0], reply[1])
				}
				body, version := v.Payload[:len(v.Payload)-10], int(v.Payload[len(v.Payload)-10])
				r.expectError("ERR Bad data format", "RESTORE", "cut", "0", rdbtest.Seal(slices.Clone(body[:len(body)-1]), version))
			})
		}
	}
}

func TestRestoreNamesWhatItLacks(t *testing.T) {
	const (
		format    = "ERR Bad data format"
		checksum  = cmdutil.ErrDumpChecksum
		vectorSet = "\x07\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\x00\x00"
	)
	r, old := replicasAt(t, release.Level120), replicasAt(t, release.LevelNewerPayloads-1)
	for _, c := range []struct {
		body          string
		version       int
		want, wantOld string
	}{
		{"\x1c\x00\x00", versionOfRedis8, format + " (not supported: an array)", checksum},
		{vectorSet, versionOfRedis8, format + " (not supported: a value of the module type vectorset)", format},
		{"\x1d\x00", versionOfRedis8, format + " (not supported: a value of type 29)", checksum},
		{"\x18\x00", versionOfValkey9, format + " (not supported: a value of type 24)", checksum},
		{"\x1d\x00", 10, format, format},
		{"\x1d\x00", 15, format + " (not supported: a value of type 29)", checksum},
		{"\x00\x01v", 16, checksum, checksum},
		{"\x00\x01v", 81, checksum, checksum},
		{
			"\x16\x01\x01f\x01v\x00\x00\x00\x00\x00\x00\x01\x00", versionOfValkey9,
			format + " (not supported: a hash field that expires 2^46 milliseconds after 1970 or later)", checksum,
		},
	} {
		payload := rdbtest.Seal([]byte(c.body), c.version)
		r.expectError(c.want, "RESTORE", "k", "0", payload)
		old.expectError(c.wantOld, "RESTORE", "k", "0", payload)
	}
	r.expect("RESTORE k 0", "OK", rdbtest.Seal([]byte("\xf3\x01spec\x02\x05\x00\x00\x01v"), versionOfRedis8))
	r.expect("GET k", `"v"`)
}

func TestFunctionRestoreFromNewerServers(t *testing.T) {
	const code = "#!lua name=l\nredis.register_function('f', function() return 7 end)"
	body := append([]byte{0xF5, 0x40, byte(len(code))}, code...)
	for _, version := range []int{versionOfRedis8, versionOfValkey9} {
		payload := rdbtest.Seal(slices.Clone(body), version)
		replicasAt(t, release.LevelNewerPayloads-1).expectError(cmdutil.ErrDumpChecksum, "FUNCTION", "RESTORE", payload)
		r := newReplicas(t)
		r.expect("FUNCTION RESTORE", "OK", payload)
		r.expect("FCALL f 0", "7")
	}
	newReplicas(t).expect("FUNCTION RESTORE", cmdutil.ErrDumpChecksum, rdbtest.Seal(body, 18))
}

func TestPayloadsOfLevel15(t *testing.T) {
	r, old := newReplicas(t), replicasAt(t, release.Level070-1)
	ofRedis810 := rdbtest.Seal([]byte("\x00\x01v"), 15)
	old.expectError(cmdutil.ErrDumpChecksum, "RESTORE", "s", "0", ofRedis810)
	r.expect("RESTORE s 0", "OK", ofRedis810)

	// This is a list of one element, whose trailing length has two bytes, as Redis 8.8.0 writes it.
	element := strings.Repeat("x", 16378)
	listpack := "\x08\x40\x00\x00\x01\x00\xf0\xfa\x3f\x00\x00" + element + "\x7f\xff\xff"
	list := rdbtest.Seal([]byte("\x12\x01\x02\x80\x00\x00\x40\x08"+listpack), versionOfRedis8)
	old.expectError("ERR Bad data format", "RESTORE", "k", "0", list)
	r.expect("RESTORE k 0", "OK", list)
	r.expect("LPOS k", "0", element)

	const plain, packed = 1, 2
	old.run("RPUSH", "k", element)
	if now, before := r.run("DUMP", "k").Str[2], old.run("DUMP", "k").Str[2]; now != plain || before != packed {
		t.Errorf("DUMP has a node of kind %d, and of kind %d at the level before", now, before)
	}
	var snapshot strings.Builder
	_, err := r.m[0].Snapshot().WriteTo(&snapshot)
	if err != nil || !strings.Contains(snapshot.String(), element+"\x00\xff\xff\xff") {
		t.Errorf("the snapshot, and so the digest, lacks the form of Redis 7.0 (%v)", err)
	}
}

func TestKeyLockingFlag(t *testing.T) {
	const (
		script  = "#!lua flags=allow-key-locking\nreturn redis.call('INCR', 'n')"
		library = "#!lua name=l\nredis.register_function{function_name='f', callback=function() return 7 end, flags={'allow-key-locking'}}"
	)
	r := newReplicas(t)
	r.expect("EVAL", "(integer) 1", script, "0")
	sha := r.run("SCRIPT", "LOAD", script).Str
	r.expect("EVALSHA "+sha+" 0", "(integer) 2")
	if got := r.run("SCRIPT", "SHOW", sha).Str; got != script {
		t.Errorf("the source has become %q", got)
	}
	r.expect("EVAL", "Write commands are not allowed", strings.Replace(script, "locking", "locking,no-writes", 1), "0")
	r.expect("FUNCTION LOAD", `"l"`, library)
	r.expect("FCALL f 0", "7")

	old := replicasAt(t, release.LevelKeyLocking-1)
	old.expectError("ERR Unexpected flag in script shebang: allow-key-locking", "EVAL", script, "0")
	old.expect("FUNCTION LOAD", "unknown flag given", library)
}

func TestCountersOfFieldsScriptsAndBlockingKeys(t *testing.T) {
	r := newReplicas(t)
	r.fewSnapshots = true
	r.expect("HSETEX h PX 5 FIELDS 2 a 1 b 2", "1")
	r.now += 10
	r.apply(EntryExpire, []byte{10, 0, 0, 0})
	m := r.m[0]
	if got := m.Counters().ExpiredFields; got != 2 {
		t.Errorf("%d fields have expired", got)
	}
	r.expect("XGROUP CREATE s g $ MKSTREAM", "OK")
	r.applyLines(EntryCalls, "BLPOP a b 0", "BLPOP b 0", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >")
	if keys, onDelete := m.BlockingKeys(); keys != 3 || onDelete != 1 {
		t.Errorf("%d keys are awaited, %d of them until they are deleted", keys, onDelete)
	}
	var evals []string
	for i := range 503 {
		evals = append(evals, "EVAL return("+strconv.Itoa(i)+") 0")
	}
	r.applyLines(EntryCalls, evals...)
	if got := m.Counters().EvictedScripts; got != 3 {
		t.Errorf("%d scripts were evicted", got)
	}
}
