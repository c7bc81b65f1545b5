package importer

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestParseSource(t *testing.T) {
	for text, want := range map[string]liveSource{
		"redis://host":                   {host: "host", port: "6379"},
		"redis://:pa%3Ass@10.0.0.1:7000": {host: "10.0.0.1", port: "7000", opts: clusterclient.Options{Password: "pa:ss"}},
		"rediss://host:6380":             {host: "host", port: "6380", opts: clusterclient.Options{TLS: true}},
		"host:7000":                      {host: "host", port: "7000"},
		"redis://user:secret@[::1]:1/":   {host: "::1", port: "1", opts: clusterclient.Options{User: "user", Password: "secret"}},
	} {
		if got, err := parseSource(text); err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"redisss://host", "redis://", "redis://host/3", "redis://:secret%@host", "redis://user:1#secret@host", "redis://u:1/secret@host"} {
		if got, err := parseSource(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	testenv.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// The base file comes first, then the incremental files by sequence number. History files are skipped.
func TestManifest(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) { writeFile(t, dir, name, text) }
	for _, name := range []string{"a.1.incr.aof", "a.2.incr.aof", "a.10.incr.aof", "a b.base.rdb"} {
		write(name, "not empty")
	}
	write("temp-a.manifest", "left by a crash")
	write("a.manifest", "# a comment\nfile a.10.incr.aof seq 10 type i\nfile a.1.incr.aof seq 1 type h\nfile \"a b.base.rdb\" seq 2 type b\nfile a.2.incr.aof seq 2 type i\n")
	d, err := openDump(dir)
	testenv.Must(t, err)
	var got []string
	for _, f := range d.files {
		got = append(got, filepath.Base(f.name))
	}
	if !d.aof || !slices.Equal(got, []string{"a b.base.rdb", "a.2.incr.aof", "a.10.incr.aof"}) {
		t.Errorf("%q", got)
	}
	write("a.manifest", "file ../../etc/passwd seq 1 type b\n")
	if _, err := openDump(dir); err == nil || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("a file elsewhere: %v", err)
	}
}

func TestNormalizeSource(t *testing.T) {
	for text, want := range map[string]string{
		"host:6379": "redis://host:6379", "user:pw@[::1]:1": "redis://user:pw@[::1]:1", "redis://host": "redis://host", "dump.rdb": "dump.rdb", "-": "-",
		"/var/lib/a:1": "/var/lib/a:1", "host:name": "host:name",
	} {
		if got := normalizeSource(text); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

// replayOf replays an appendonlydir and returns its keys and the printed warnings.
func replayOf(t *testing.T, o Options, files map[string]string) (keys, output string, err error) {
	t.Helper()
	dir, manifest := t.TempDir(), ""
	for i, name := range slices.Sorted(maps.Keys(files)) {
		writeFile(t, dir, name, files[name])
		manifest += fmt.Sprintf("file %s seq %d type i\n", name, i+1)
	}
	writeFile(t, dir, "a.manifest", manifest)
	in, err := openDump(dir)
	testenv.Must(t, err)
	defer in.Close()
	var out bytes.Buffer
	im := &importer{Admin: &clusterclient.Admin{}, opts: o, databases: 16, ui: terminal.New(nil, &out, &out)}
	machine, err := im.replay(in)
	if err != nil {
		return "", out.String(), err
	}
	var file bytes.Buffer
	testenv.Must(t, machine.WriteRDB(&file))
	_, err = im.read(&file, nil, func(c *redisimport.Call) error {
		keys += string(c.Args[1]) + " "
		return nil
	})
	return keys, out.String(), err
}

// A partial write from a killed Redis is tolerated only on request, and only at the end of the last file.
func TestTruncatedAOF(t *testing.T) {
	set := func(key string) string { return string(respclient.AppendCommand(nil, "SET", key, "v")) }
	multi := "*1\r\n$5\r\nMULTI\r\n"
	for name, end := range map[string]string{
		"in an argument": set("half")[:20], "in its last end": set("half")[:len(set("half"))-1], "in a head": "*3", "in a transaction": multi + set("half"),
		"in a command of a transaction": multi + set("half") + set("other")[:9],
	} {
		files := map[string]string{"1.aof": set("a"), "2.aof": set("b") + end}
		_, _, err := replayOf(t, Options{}, files)
		testenv.Contains(t, fmt.Sprint(err), "--lose-recent-writes")
		keys, output, err := replayOf(t, Options{LoseRecentWrites: true}, files)
		if keys != "a b " || err != nil || !strings.Contains(output, fmt.Sprintf("before offset %d can be imported", len(set("b")))) {
			t.Errorf("%s: %q, %v, %q", name, keys, err, output)
		}
		if keys, _, err = replayOf(t, Options{}, map[string]string{"1.aof": set("a") + end, "2.aof": set("b")}); !errors.Is(err, redisimport.ErrCorrupt) {
			t.Errorf("%s, in the first file: %q, %v", name, keys, err)
		}
	}
	if keys, _, err := replayOf(t, Options{}, map[string]string{"1.aof": set("a") + "garbage\r\n"}); err == nil {
		t.Errorf("damaged: %q", keys)
	}
}

// Unsupported commands and types are reported, and skipped only on request.
func TestAOFKeepsTheValuesOfModules(t *testing.T) {
	w := rdb.NewPayload()
	w.Type(rdb.Module)
	w.BeginModule(rdb.NewModuleID("ReJSON-RL", 3))
	w.ModuleText("1")
	w.EndModule()
	files := map[string]string{"1.aof": string(respclient.AppendCommand(nil, "RESTORE", "doc", "0", string(w.Payload())))}
	if keys, output, err := replayOf(t, Options{}, files); keys != "doc " || err != nil {
		t.Errorf("%q, %q, %v", keys, output, err)
	}
}

func TestUnsupported(t *testing.T) {
	files := map[string]string{"1.aof": string(respclient.AppendCommand(respclient.AppendCommand(nil, "VADD", "vs", "VALUES", "1", "1", "e"), "SET", "k", "v"))}
	if _, _, err := replayOf(t, Options{}, files); err == nil || !strings.Contains(err.Error(), `key "vs": the command "VADD"`) || !strings.Contains(err.Error(), "--skip-unsupported") {
		t.Errorf("%v", err)
	}
	if keys, output, err := replayOf(t, Options{SkipUnsupported: true}, files); keys != "k " || err != nil || !strings.Contains(output, `"VADD"`) {
		t.Errorf("%q, %q, %v", keys, output, err)
	}
}

// A gzipped dump must be readable twice: once to check it and once to send it.
func TestGzippedDump(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte("VALKEY080\x00\x01k\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"))
	_ = w.Close()
	in, err := openDump(writeFile(t, t.TempDir(), "dump.rdb.gz", packed.String()))
	testenv.Must(t, err)
	defer in.Close()
	im := &importer{databases: 1, ui: terminal.Discard()}
	if err := im.validateRDB(t.Context(), in, capacity{limit: 1 << 30}); err != nil || in.aof {
		t.Fatal(in.aof, err)
	}
	if f, err := im.read(in.files[0], nil, func(*redisimport.Call) error { return nil }); err != nil || f.Keys != 1 {
		t.Errorf("%+v, %v", f, err)
	}
}

func TestGuessedSampleTimesNeedTheirFlag(t *testing.T) {
	files := map[string]string{"1.aof": string(respclient.AppendCommand(nil, "TS.INCRBY", "s", "1"))}
	if _, _, err := replayOf(t, Options{SkipUnsupported: true, LoseFailedWrites: true}, files); !errors.Is(err, errSampleTimes) {
		t.Errorf("without the flag: %v", err)
	}
	if keys, _, err := replayOf(t, Options{LoseSampleTimes: true}, files); keys != "s " || err != nil {
		t.Errorf("with the flag: %q, %v", keys, err)
	}
}
