package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These call every command on all elements of the array j.
var (
	jsonReadsOfAll = strings.Split("JSON.GET j $[*];JSON.MGET j $[*];JSON.TYPE j $[*];JSON.RESP j $[*];"+
		"JSON.STRLEN j $[*];JSON.ARRLEN j $[*];JSON.ARRINDEX j $[*] 1;JSON.OBJKEYS j $[*];JSON.OBJLEN j $[*];"+
		"JSON.DEBUG MEMORY j $[*]", ";")
	jsonCallsOnAll = slices.Concat(jsonReadsOfAll, strings.Split("JSON.SET j $[*] 1;JSON.MSET j $[*] 1;"+
		"JSON.MERGE j $[*] 1;JSON.DEL j $[*];JSON.FORGET j $[*];JSON.CLEAR j $[*];JSON.NUMINCRBY j $[*] 1;"+
		`JSON.NUMMULTBY j $[*] 1;JSON.NUMPOWBY j $[*] 1;JSON.TOGGLE j $[*];JSON.STRAPPEND j $[*] "s";`+
		"JSON.ARRAPPEND j $[*] 1;JSON.ARRINSERT j $[*] 0 1;JSON.ARRPOP j $[*];JSON.ARRTRIM j $[*] 0 0", ";"))
)

// largeDocument has a wide object, long arrays and a long string, each also within another, and about 30 n bytes.
func largeDocument(n int) string {
	list := func(n int, pattern string) string { return strings.ReplaceAll(numbered(n, pattern)[1:], " ", ",") }
	return `{"wide":{` + list(n, `"m#":{"n":#}`) + `},"long":[` + list(n, "#.5") +
		`],"a\"\\":[null,[` + list(n/2, `"#"`) + `],{"s":"` + strings.Repeat("x", n) + `"}],"last":true}`
}

func foundedAt(t testing.TB, level Level) *machine {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: level})))
	return m
}

func TestJSONChangeCostsItsOwnSize(t *testing.T) {
	m := withRoom(t, 0, "JSON.SET d $ "+largeDocument(35_000))
	for _, line := range []string{
		"JSON.SET d $.wide.m20000.n 0", "JSON.SET d $.wide.new 0", "JSON.DEL d $.wide.m7",
		"JSON.NUMINCRBY d $.long[17000] 1", "JSON.ARRINSERT d $.long 5 1", "JSON.ARRAPPEND d $.long 1",
		"JSON.ARRPOP d $.long 0", "JSON.ARRTRIM d $.long 1 -1",
		`JSON.MERGE d $ {"wide":{"m9":null,"m10":{"o":1}}}`, "JSON.TOGGLE d $.last", "COPY d e",
	} {
		held := m.Snapshot()
		before, unit := snapshotBytes(t, held), command.AppendCall(nil, 0, splitWords(line))
		// The first write after a snapshot also copies a page of the table of keys.
		if n := allocatedBy(func() { replyHas(t, applyUnit(t, m, unit), "") }); n > 32<<10 {
			t.Errorf("%s allocates %d bytes", line, n)
		}
		if !bytes.Equal(snapshotBytes(t, held), before) {
			t.Errorf("%s has changed a snapshot", line)
		}
	}
	if again := restored(t, snapshotOf(t, m)); again.Digest() != m.Digest() || again.Memory() != m.Memory() {
		t.Errorf("a restored machine differs, and has %d bytes in place of %d", again.Memory(), m.Memory())
	}
}

func TestSmallJSONLiesInItsItem(t *testing.T) {
	m := withRoom(t, 0, `JSON.SET d $ {"name":"Ada","tags":["a","b"],"age":36}`, "JSON.NUMINCRBY d $.age 1")
	if !itemOf(m, "d").Packed() {
		t.Error("the document is an allocation of its own")
	}
}

func TestJSONLimits(t *testing.T) {
	nested := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	m := withRoom(t, 0, "JSON.SET deep $ "+nested(128), "JSON.SET many $ [0"+strings.Repeat(",0", 5000)+"]",
		`JSON.SET text $ ["`+strings.Repeat("a", 100_000)+`"]`)
	before := dataOf(t, m)
	for line, want := range map[string]string{
		"JSON.SET d $ " + nested(129):                              "recursion limit exceeded",
		"JSON.SET deep $[0] " + nested(128):                        "recursion limit exceeded",
		"JSON.ARRAPPEND deep $..* []":                              "recursion limit exceeded",
		"JSON.SET d $ \"\xff\"":                                    "UTF-8",
		"JSON.GET deep $" + strings.Repeat("..*", 20) + ".none":    "too much work",
		"JSON.DEL deep $" + strings.Repeat("..*", 20):              "too much work",
		"JSON.GET deep $" + strings.Repeat(".a", 2000):             "too long",
		"JSON.GET deep " + strings.Repeat("a", 70_000):             "too long",
		"JSON.GET deep $[?" + strings.Repeat("(", 100):             "nested too deeply",
		`JSON.GET text $[?(@=~"(a{30}){30}b")]`:                    "too much work",
		`JSON.GET text $[?(@=~$[0])]`:                              "too large",
		`JSON.SET many $[*] "` + strings.Repeat("x", 20_000) + `"`: "larger than 80 MiB",
		"JSON.RESP text $[0" + strings.Repeat(",0", 1100) + "]":    "too long",
	} {
		if got := call(t, m, strings.Fields(line)...); !got.IsError() || !strings.Contains(got.Str, want) {
			t.Errorf("%.60s: %.100s, want %q", line, got.Str, want)
		}
	}
	if dataOf(t, m) != before {
		t.Error("a refused command has changed a document")
	}
	applyNext(t, m, budgetEntry(t, m.Memory()+1<<20))
	if got := call(t, m, "JSON.GET", "many", "INDENT", strings.Repeat(" ", 1<<16)); !isOOM(got) {
		t.Errorf("a reply of 300 MB: %.60s", got.Str)
	}
}

func TestJSONEvents(t *testing.T) {
	testEvents(t, command.EventModule|command.EventGeneric, []eventCase{
		{`JSON.SET d $ {"n":1,"l":[1],"s":"","b":true}`, "json.set d"},
		{"JSON.SET d $.n 2 NX", ""},
		{"JSON.MSET d $.n 2 e $ 1", "json.mset d, json.mset e"},
		{"JSON.MERGE d $.n 3", "json.merge d"},
		{"JSON.NUMINCRBY d $.* 1", "json.numincrby d"},
		{"JSON.NUMINCRBY d $.s 1", ""},
		{"JSON.TOGGLE d $.b", "json.toggle d"},
		{`JSON.STRAPPEND d $.s "x"`, "json.strappend d"},
		{"JSON.ARRPOP d $.l", "json.arrpop d"},
		{"JSON.ARRPOP d $.l", ""},
		{"JSON.CLEAR d $.n", "json.clear d"},
		{"JSON.FORGET d $.n", "json.del d"},
		{"JSON.DEL d", "json.del d"},
	})
}

//test:check
func TestScriptPaysForJSONAndRollsItBack(t *testing.T) {
	m := withRoom(t, 0, "JSON.SET d $ "+largeDocument(2000), "JSON.SET small $ [1]")
	before := dataOf(t, m)
	// Without the cost of the searches, so few calls would be far from the limit of steps.
	got := call(t, m, "EVAL", `redis.call('JSON.DEL', 'd', '$.long') redis.call('JSON.ARRAPPEND', 'small', '$', 2)
		for i = 1, 20000 do redis.call('JSON.TYPE', 'd', '$..none') end`, "0")
	if !got.IsError() || dataOf(t, m) != before {
		t.Errorf("%.100s; changed data: %t", got.Str, dataOf(t, m) != before)
	}
	const inRESP3 = "redis.setresp(3) return redis.call('JSON.NUMINCRBY', 'small', '$[0]', 1)[1]"
	replyHas(t, call(t, m, "EVAL", inRESP3, "0"), "2")
}

func modulePayload(version int, data string) string {
	w := rdb.NewPayload()
	w.Type(rdb.Module)
	w.BeginModule(rdb.NewModuleID("ReJSON-RL", version))
	w.ModuleText(data)
	w.EndModule()
	return string(w.Payload())
}

func TestJSONPayloads(t *testing.T) {
	m := withRoom(t, 0, `JSON.SET d $ {"a":[1,2.0]}`)
	const want = "\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x0d" + `{"a":[1,2.0]}` + "\x00\x0a\x00"
	if got := call(t, m, "DUMP", "d").Str; !strings.HasPrefix(got, want) {
		t.Errorf("DUMP gives %q", got)
	}
	for payload, want := range map[string]string{
		modulePayload(3, `{ "a": 1E+2 }`):                 `{"a":100.0}`,
		modulePayload(3, "12"):                            "12", // a string of RDB that is stored as an integer
		modulePayload(4, "\xa1\x61a\xd8\x40\x42\x01\xff"): `{"a":[1,255]}`,
		modulePayload(3, "{"):                             "Bad data format",
		modulePayload(5, "1"):                             "Bad data format (not supported: a value of the module type ReJSON-RL)",
	} {
		got := call(t, m, "RESTORE", "r", "0", payload, "REPLACE")
		if !got.IsError() {
			got = call(t, m, "JSON.GET", "r")
		}
		if !strings.HasSuffix(got.Str, want) {
			t.Errorf("%q: %s, want %s", payload, got.Str, want)
		}
	}
}

// A lookup in an entry removes an expired key, and only the client's node knows its protocol.
func TestClientsProtocolDecidesNoLookup(t *testing.T) {
	reads := append([]string{"JSON.GET j FORMAT EXPAND $", "JSON.GET j $ FORMAT none", "BF.INFO j SIZE"},
		jsonReadsOfAll...)
	for _, line := range reads {
		var digests []string
		for _, r := range []command.Reply{command.Discard, &replytest.Recorder{Proto: 3}} {
			m := withRoom(t, 0, "JSON.SET j $ [1]", "PEXPIRE j 1")
			txn := []command.Call{callOf("SET", "k", "v"), callOf(strings.Fields(line)...)}
			data := command.AppendTxn(rawEntry(EntryCalls, testTime+2, ""), nil, txn)
			testenv.Must(t, m.Apply(m.Index()+1, data, []Target{{Units: 1, Reply: r}}))
			digests = append(digests, fmt.Sprint(m.Digest(), m.Memory()))
		}
		if digests[0] != digests[1] {
			t.Errorf("%s: the client's node differs from the others", line)
		}
	}
}

// Go's own power is some units off in the last place, by an amount that depends on the processor.
func TestJSONPowerIsCorrectlyRounded(t *testing.T) {
	m := withRoom(t, 0, "JSON.SET j $ [1.1,10.0]")
	replyHas(t, call(t, m, "JSON.NUMPOWBY", "j", "$[0]", "100"), "[13780.61233982238]")
	replyHas(t, call(t, m, "JSON.NUMPOWBY", "j", "$[1]", "2.5"), "[316.22776601683796]")
}

// An older build would refuse each of these, so a newer one must too.
func TestJSONWaitsForItsLevel(t *testing.T) {
	old, source := foundedAt(t, release.LevelGuards), withRoom(t, 0, "JSON.SET d $ 1")
	replyHas(t, call(t, old, "RESTORE", "d", "0", modulePayload(3, "1")), "Bad data format")
	for _, rule := range []string{"+@json", "(~* -@BLOOM)", `(~* "+@search")`, `("\x2b@json")`} {
		unit := command.AppendCall(nil, 0, acl.SetCall("u", acl.Defaults{}, []string{rule}))
		replyHas(t, applyUnit(t, old, unit), "upgraded")
		replyHas(t, applyUnit(t, source, unit), "OK")
	}
	var backup bytes.Buffer
	testenv.Must(t, source.Snapshot().WriteBackup(&backup, BackupMeta{}))
	for level, want := range map[Level]error{release.LevelDocuments - 1: errBackupTooNew, release.LevelDocuments: nil} {
		if err := CheckBackupLevel(bytes.NewReader(backup.Bytes()), level); err != want {
			t.Errorf("the backup at level %d: %v", level, err)
		}
	}
	err := importFile(backup.Bytes(), redisimport.Options{Level: uint32(release.LevelGuards)}, nil)
	if !errors.Is(err, rdb.ErrUnsupported) {
		t.Errorf("the import ends with %v", err)
	}
	const version9 = `{"version":9,`
	source = foundedAt(t, release.Level120) // All snapshots of later levels have a higher version.
	call(t, source, "JSON.SET", "d", "$", "1")
	had := bytes.Contains(snapshotOf(t, source), []byte(version9))
	call(t, source, "SET", "d", "v")
	if !had || bytes.Contains(snapshotOf(t, source), []byte(version9)) {
		t.Error("a snapshot must have version 9 just if it has a document")
	}
}

func importFile(file []byte, o redisimport.Options, take redisimport.Sink) error {
	f, err := redisimport.OpenFile(bytes.NewReader(file), o, take)
	for more := err == nil; more; {
		more, err = f.Next()
	}
	return err
}

func TestLargeJSONIsImportedInParts(t *testing.T) {
	text := largeDocument(17_000)
	var file bytes.Buffer
	testenv.Must(t, withRoom(t, 0, "JSON.SET d $ "+text, "JSON.SET small $ [1]").WriteRDB(&file))
	m := importRepeating(t, file.Bytes(), len(text)/2)
	if call(t, m, "JSON.GET", "d").Str != text || call(t, m, "JSON.GET", "small").Str != "[1]" {
		t.Error("the documents differ")
	}
}

// importRepeating imports a file in parts of a limited size, and sends each twice that may be repeated.
func importRepeating(t *testing.T, file []byte, unitBytesMax int) *machine {
	var calls []redisimport.Call
	testenv.Must(t, importFile(file, redisimport.Options{RestoreBytesMax: 1000, Temp: "temp"},
		func(c *redisimport.Call) error {
			kept := *c
			kept.Args = words(rawWords(c.Args)...)
			calls = append(calls, kept)
			return nil
		}))
	m := withRoom(t, 0)
	for i := 0; i < len(calls); {
		n := 1
		for calls[i+n-1].WithNext {
			n++
		}
		group := calls[i : i+n]
		if !group[0].Barrier && string(group[0].Args[0]) != "RESTORE" { // The outcome of the first try was unknown.
			group = slices.Concat(group, group)
		}
		for _, c := range group {
			unit := command.AppendCall(nil, 0, c.Args)
			if got := applyUnit(t, m, unit); got.IsError() || len(unit) > unitBytesMax {
				t.Fatalf("%.100q of %d bytes: %s", c.Args[0], len(unit), got.Str)
			}
		}
		i += n
	}
	return m
}

func rawWords(args [][]byte) (out []string) {
	for _, a := range args {
		out = append(out, string(a))
	}
	return out
}

func TestLargeJSONMovesInParts(t *testing.T) {
	x := newTransfer(t)
	x.do("JSON.SET d $ "+largeDocument(8000), `JSON.SET s $ "`+strings.Repeat("x", 50_000)+`"`, "JSON.SET e $ {}")
	x.open()
	if first := x.send(20_000); len(first) > 50_000 {
		t.Errorf("a batch of %d bytes", len(first))
	}
	x.do("JSON.DEL d $.wide.m5", "JSON.ARRAPPEND d $.long 1")
	x.catchUp(20_000)
	x.finish(20_000)
}

func TestReplicasWithoutModulesGetNoJSON(t *testing.T) {
	m := withRoom(t, 0)
	var got []string
	m.OnPropagate(func(_ uint64, stream []byte) { got = append(got, string(stream)) })
	for _, args := range [][]string{
		{"EVAL", "redis.call('JSON.SET', 'd', '$', 1) redis.call('DEL', 'd')", "0"},
		{"RESTORE", "r", "0", modulePayload(3, "1")},
	} {
		got = nil
		call(t, m, args...)
		if !slices.Equal(got, []string{""}) {
			t.Errorf("%s sends %q, want a resynchronization", args[0], got)
		}
	}
	if !m.Snapshot().HasModuleValues() {
		t.Error("the snapshot does not know of its document")
	}
	m.SetReplicaModules(func() bool { return true })
	call(t, m, "JSON.SET", "r", "$", "[2]", "XX", "FPHA", "FP16")
	if !strings.HasSuffix(got[1], "$\r\n$3\r\n[2]\r\n") {
		t.Errorf("a replica with modules gets %q", got[1])
	}
	call(t, m, "JSON.DEL", "r", "$[0]")
	if m.Snapshot().HasModuleValues() || !strings.Contains(got[2], "\nDEL\r") {
		t.Errorf("after the last document, the replica gets %q", got[2])
	}
}

func TestReplicaKeepsTheBudgetOfItsStream(t *testing.T) {
	m := withRoom(t, 1<<20)
	m.OnPropagate(func(uint64, []byte) {})
	if m.core.Propagation.BytesMax == 0 {
		t.Error("a new listener has lifted the limit")
	}
}

func BenchmarkJSON(b *testing.B) {
	for _, c := range []struct{ name, line string }{
		{"get small", "JSON.GET small $.address.city"}, {"set small", `JSON.SET small $.address.city "Oslo"`},
		{"get large", "JSON.GET large $.wide.m20000.n"}, {"set large", "JSON.SET large $.wide.m20000.n 7"},
	} {
		b.Run(c.name, func(b *testing.B) {
			m := withRoom(b, 0, "JSON.SET large $ "+largeDocument(35_000),
				`JSON.SET small $ {"name":"Ada","age":36,"tags":["a","b"],"address":{"city":"London","zip":"N1"}}`)
			const perEntry = 100
			entry := entryOf(testTime, 0, slices.Repeat([][]string{strings.Fields(c.line)}, perEntry)...)
			b.ReportAllocs()
			b.ResetTimer()
			for i := 0; i < b.N; i += perEntry {
				applyNext(b, m, entry)
			}
		})
	}
}

// BenchmarkJSONAnywhere changes members all over a document of 1 MB, so that few of them are in the processor's cache.
func BenchmarkJSONAnywhere(b *testing.B) {
	const members = 10_000
	m, n := withRoom(b, 0, "JSON.SET wide $ {}"), 0
	entries := benchEntries(func(string) []string {
		n++
		path := fmt.Sprint("$.m", n*n%99_991%members)
		return []string{"JSON.SET", "wide", path, fmt.Sprintf(`["%090d",1]`, n)}
	})
	benchEntriesOn(b, m, entries)
}
