package importer

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func protectedFile() []byte {
	return (&rdbtest.NewerSample{Magic: "REDIS0017"}).File(slices.Concat([]byte{0xF1, 0}, rdbtest.Texts("lock", "v")))
}

func commandsOf(lines ...string) (file []byte) {
	for _, line := range lines {
		file = respclient.AppendCommand(file, strings.Fields(line)...)
	}
	return file
}

func TestAOFLosesNoStateOfAKeyWithoutTheFlag(t *testing.T) {
	for name, c := range map[string]struct {
		file   []byte
		evicts bool
		want   string
	}{
		"BLESS":                  {commandsOf("SET k v", "BLESS SET k NO-EVICT"), true, "BLESS"},
		"BLESS in the base":      {protectedFile(), true, "BLESS"},
		"BLESS without eviction": {commandsOf("SET k v", "BLESS SET k NO-EVICT"), false, ""},
		"a producer":             {commandsOf("XADD s IDMPAUTO p 1-1 f v"), false, "IDMP"},
		"a plain stream":         {commandsOf("XADD s 1-1 f v", "XGROUP CREATE s g 0", "XGROUP CREATECONSUMER s g c"), false, ""},
	} {
		for _, skips := range []bool{false, true} {
			dir := t.TempDir()
			writeFile(t, dir, "1.aof", string(c.file))
			writeFile(t, dir, "a.manifest", "file 1.aof seq 1 type i\n")
			in, err := openDump(dir)
			testenv.Must(t, err)
			defer in.Close()
			im := triedImporter()
			im.limits.evicts, im.opts.SkipUnsupported = c.evicts, skips
			if _, err = im.replay(in); (err == nil) != (skips || c.want == "") || !skips && !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s, with the flag %v: %v", name, skips, err)
			}
		}
	}
}

// A pipe cannot be tried first, so the pass that sends must look too.
func TestProtectedKeyStopsAPipe(t *testing.T) {
	im := triedImporter()
	im.limits.evicts = true
	_, err := im.read(bytes.NewReader(protectedFile()), nil, discard)
	testenv.Contains(t, fmt.Sprint(err), `"lock"`, "BLESS", "--skip-unsupported")
}

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func TestAliasesOfAServerThatCannotListThem(t *testing.T) {
	s, err := parseSource(resptest.Fake(t, func(words []string) string {
		switch line := strings.Join(words, " "); {
		case line == "INFO commandstats": // The aliases are older than these counts.
			return bulk("cmdstat_get:calls=2,usec=1\r\n")
		case words[0] == "INFO":
			return bulk("redis_version:8.0.0\r\nrole:master\r\n")
		case line == "FT._LIST":
			return "*1\r\n+i\r\n"
		case line == "FT.INFO i", line == "FT.INFO kept":
			return "*2\r\n+index_name\r\n+i\r\n"
		}
		return "-ERR unknown command\r\n"
	}))
	testenv.Must(t, err)
	im, changes := triedImporter(), new(changeSet)
	source, err := im.openMasters(t.Context(), s)
	testenv.Must(t, err)
	defer source.Disconnect()
	for _, alias := range []string{"kept", "deleted"} {
		testenv.Must(t, changes.record(new(0), argsOf("FT._ALIASADDIFNX", alias, "i"), false))
	}
	source.aliasHints = changes.aliasNames
	commands, err := im.readIndexes(t.Context(), source)
	if err != nil || fmt.Sprint(commands[1:]) != "[[FT.ALIASUPDATE kept i]]" {
		t.Errorf("a relay: %q, %v", commands, err)
	}
	testenv.Must(t, im.noteHiddenAliases(t.Context(), source))
	testenv.Contains(t, fmt.Sprint(im.refuseLosses()), "aliases", "--skip-unsupported")
}

func TestHiddenSettingsOfSeriesAreALossIfSeriesAreUsed(t *testing.T) {
	for command, lost := range map[string]bool{"get": false, "TS.ADD": true} {
		s, err := parseSource(resptest.Fake(t, func(words []string) string {
			if words[0] == "INFO" {
				return bulk("redis_version:8.0.0\r\nrole:master\r\nmodule:name=timeseries\r\ncmdstat_" + command + ":calls=1\r\n")
			}
			return "-NOPERM no\r\n"
		}))
		testenv.Must(t, err)
		im := triedImporter()
		testenv.Must(t, im.recheckSeries(t.Context(), s))
		if err := im.refuseLosses(); (err != nil) != lost {
			t.Errorf("after %s: %v", command, err)
		}
	}
}

func TestFenceIsSavedBeforeTheClusterTakesOver(t *testing.T) {
	steps := make(chan string, 2)
	addr := resptest.Fake(t, func(words []string) string { // It plays both the source and the leader.
		switch line := strings.Join(words, " "); {
		case words[0] == "INFO":
			return bulk("redis_version:7.0.0\r\nrole:slave\r\n")
		case line == "CONFIG REWRITE", line == "REPLICAOF NO ONE":
			steps <- line
		}
		return "+OK\r\n"
	})
	s, err := parseSource(addr)
	testenv.Must(t, err)
	master, err := s.dial(t.Context(), addr)
	testenv.Must(t, err)
	defer master.Close()
	im := triedImporter()
	im.Admin = &clusterclient.Admin{Addr: addr}
	_, err = (&cutOver{im: im, leader: addr, master: master}).run(t.Context())
	testenv.Must(t, err)
	if first := <-steps; first != "CONFIG REWRITE" {
		t.Errorf("the fence was not saved before %s", first)
	}
}
