package config

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestParseErrors(t *testing.T) {
	long := strings.Repeat("x", 80)
	cases := []struct {
		conf string
		want string
		kind error
	}{
		{"# c\n\nmaxclients abc", `f:3: 'maxclients' takes an integer from 1 to 4294967295, got "abc"`, ErrInvalidValue},
		{"maxclients 0", `f:1: 'maxclients' takes an integer from 1 to 4294967295, got "0"`, ErrInvalidValue},
		{"maxclients 1 2", `f:1: 'maxclients' takes one value, got 2`, ErrInvalidValue},
		{"port", `f:1: 'port' takes one value, got 0`, ErrInvalidValue},
		{"slave-serve-stale-data perhaps", `f:1: 'slave-serve-stale-data' takes yes or no, got "perhaps"`, ErrInvalidValue},
		{"maxmemory 1tb", `f:1: 'maxmemory' takes a size in bytes (units k, kb, m, mb, g, gb) of at least 0, got "1tb"`, ErrInvalidValue},
		{"loglevel loud", `f:1: 'loglevel' takes one of debug, verbose, notice, warning, got "loud"`, ErrInvalidValue},
		{"replicaof a 70000", `f:1: 'replicaof' takes a host and a port, or NO ONE, got "a 70000"`, ErrInvalidValue},
		{"raft-addr nohost", `f:1: 'raft-addr' takes host:port, got "nohost"`, ErrInvalidValue},
		{"resp-addr nohost", `f:1: 'resp-addr' takes host:port, got "nohost"`, ErrInvalidValue},
		{"resp-addr a b", `f:1: 'resp-addr' takes one value, got 2`, ErrInvalidValue},
		{"node-id " + strings.Repeat("x", 200), "f:1: 'node-id' takes text of at most 128 bytes, got \"" + long[:64] + `..."`, ErrInvalidValue},
		{"bind \"\"", `f:1: 'bind' takes 1 to 16 addresses, got ""`, ErrInvalidValue},
		{"requirepas x", `f:1: unknown directive "requirepas"; did you mean "requirepass"?`, ErrUnknown},
		{"prot 1", `f:1: unknown directive "prot"; did you mean "port"?`, ErrUnknown},
		{"maxmemory: 1gb", `f:1: unknown directive "maxmemory:"; did you mean "maxmemory"?`, ErrUnknown},
		{"port=1", `f:1: unknown directive "port=..."; did you mean "port"?`, ErrUnknown},
		{"{ \"a\" 1 }", `f:1: "{" is not a directive: a line consists of a name, a space and a value`, ErrUnknown},
		{"who-may-authenticate nobody", `f:1: unknown directive "who-may-authenticate", which may affect access control`, ErrUnknown},
		{"p\x00o\x00", "f:1: the line contains NUL bytes: save the file as plain text, in UTF-8", ErrSyntax},
		{"port x\ntimeout 5\nmaxclients y", "the configuration has 2 errors:\n" +
			`  f:1: 'port' takes an integer from 0 to 65535, got "x"` + "\n" + `  f:3: 'maxclients' takes an integer from 1 to 4294967295, got "y"`, ErrInvalidValue},
		{"port \"1", `f:1: unbalanced quotes`, ErrSyntax},
		{"rename-command a", `f:1: 'rename-command' takes a command and its new name, which may be empty`, ErrInvalidValue},
		{"loadmodule x", `f:1: 'loadmodule' is not supported: modules are not supported`, ErrUnsupported},
		{"user", `f:1: 'user' takes a name and rules`, ErrInvalidValue},
		{"include", `f:1: 'include' takes one file name or pattern`, ErrInvalidValue},
		{"include /no/such/file", `f:1: include: open /no/such/file: no such file or directory`, fs.ErrNotExist},
		{"include [", `f:1: include "[": syntax error in pattern`, ErrSyntax},
		{"port " + strings.Repeat("1", lineBytesMax), fmt.Sprintf("f:1: the line is longer than %d bytes", lineBytesMax), ErrLimit},
	}
	for _, c := range cases {
		cfg := New()
		_, err := cfg.ParseReader("f", strings.NewReader(c.conf))
		if err == nil || err.Error() != c.want || !errors.Is(err, c.kind) {
			t.Errorf("%.40q:\n got %v\nwant %s", c.conf, err, c.want)
		}
	}
}

func TestParseLimitsFileSize(t *testing.T) {
	largest := strings.Repeat(strings.Repeat("#", 1023)+"\n", fileBytesMax/1024)
	in := strings.NewReader(largest + "\n")
	if _, err := New().ParseReader("f", in); !errors.Is(err, ErrLimit) {
		t.Error(err)
	}
	in = strings.NewReader(largest)
	if _, err := New().ParseReader("f", in); err != nil {
		t.Error(err)
	}
}

func TestFailedParseChangesNothing(t *testing.T) {
	c := New()
	if _, err := c.ParseReader("f", strings.NewReader("maxclients 5\nuser a on\nport x")); err == nil {
		t.Fatal("no error")
	}
	if c.Int("maxclients") != 10000 || c.File() != "" {
		t.Error("half of the file was taken")
	}
	if len(c.Users()) != 1 {
		t.Error("nobody can tell what is wrong with the users")
	}
}

func TestRepeatedDirectives(t *testing.T) {
	c := load(t, "maxclients 5\nMaxClients 6\nsave 900 1\nsave 300 10 60 5\n"+
		"client-output-buffer-limit normal 1 2 3\nclient-output-buffer-limit \"slave 4 5 6\"\n")
	if c.Int("maxclients") != 6 || c.String("save") != "900 1 300 10 60 5" {
		t.Error(c.Int("maxclients"), c.String("save"))
	}
	if got := c.String("client-output-buffer-limit"); got != "normal 1 2 3 slave 4 5 6 pubsub 33554432 8388608 60" {
		t.Error(got)
	}
	if got := load(t, "save 900 1\nsave \"\"\nsave 1 1").String("save"); got != "1 1" {
		t.Error(got)
	}
	if got := load(t, "replicaof a 1\nslaveof no one").String("replicaof"); got != "" {
		t.Error(got)
	}
}

func TestRespAddrStandsForBindAndPort(t *testing.T) {
	for conf, want := range map[string]string{
		"resp-addr 10.0.0.1:7000":             "10.0.0.1 7000",
		"resp-addr [::1]:7000":                "::1 7000",
		"resp-addr :7000":                     "* 7000",
		"resp-addr 1.1.1.1:7000\nport 7001":   "1.1.1.1 7001",
		"bind a b\nport 1\nresp-addr c:00007": "c 7",
	} {
		c := load(t, conf)
		if got := c.String("bind") + " " + c.String("port"); got != want {
			t.Errorf("%q: %s", conf, got)
		}
	}
}

func TestWarnings(t *testing.T) {
	c := New()
	warnings, err := c.ParseReader("f", strings.NewReader("port 1\nrdbcompression no\nslave-read-only yes\ndaemonize yes\nlocale-collate C\nof-redis-99 a b\n"))
	testenv.Must(t, err)
	var got []string
	for _, w := range warnings {
		got = append(got, w.String())
	}
	if want := []string{
		"f:2: 'rdbcompression' has no effect here: Raft manages snapshots", "f:3: 'slave-read-only' has no effect here: this behaviour is fixed",
		"f:4: 'daemonize' has no effect here: the server stays in the foreground", "f:5: 'locale-collate' has no effect here: strings are compared byte by byte",
		"f:6: 'of-redis-99' has no effect here: the directive is unknown",
	}; !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
	if got, want := Summary(warnings), "settings without effect here: rdbcompression (f:2), daemonize (f:4), locale-collate (f:5), of-redis-99 (f:6); run --check-config for the reasons"; got != want {
		t.Errorf("%s", got)
	}
	many := slices.Repeat(warnings, 3)
	if got := Summary(many); !strings.Contains(got, " and 4 more;") || strings.Count(got, "f:") != summaryNamesMax {
		t.Errorf("%s", got)
	}
	if got := Summary(warnings[1:2]); got != "" {
		t.Errorf("nobody misses what holds in any case: %s", got)
	}
}

// Names and values from other versions of Redis and Valkey map to their equivalents.
func TestOtherVersions(t *testing.T) {
	for conf, want := range map[string]string{
		"primaryauth x\nprimaryuser u": "masterauth=x masteruser=u", "commandlog-execution-slower-than 5": "slowlog-log-slower-than=5",
		"log-format legacy\nloglevel nothing": "log-format=text loglevel=warning",
	} {
		c := load(t, conf)
		for pair := range strings.FieldsSeq(want) {
			if name, value, _ := strings.Cut(pair, "="); c.String(name) != value {
				t.Errorf("%q: %s is %q", conf, name, c.String(name))
			}
		}
	}
	for name := range ignoredDirectives {
		if _, ok := find(name); ok {
			t.Errorf("%s is a setting", name)
		}
	}
}

func TestFileEncodings(t *testing.T) {
	const conf = "maxclients 5\r\nrequirepass \"caf\u00e9\"\r\n\r\n# \u00e9\r\nTimeout '7'"
	wide := func(order binary.AppendByteOrder) string {
		b := order.AppendUint16(nil, 0xFEFF)
		for _, u := range utf16.Encode([]rune(conf)) {
			b = order.AppendUint16(b, u)
		}
		return string(b)
	}
	for name, data := range map[string]string{
		"UTF-8": conf, "with a mark": "\ufeff" + conf,
		"UTF-16": wide(binary.LittleEndian), "UTF-16, big endian": wide(binary.BigEndian),
	} {
		if c := load(t, data); c.Int("maxclients") != 5 || c.String("requirepass") != "caf\u00e9" || c.Int("timeout") != 7 {
			t.Errorf("%s: %d, %q, %d", name, c.Int("maxclients"), c.String("requirepass"), c.Int("timeout"))
		}
	}
	if c := load(t, "# \xe9\nrequirepass caf\xe9"); c.String("requirepass") != "caf\xe9" {
		t.Errorf("Latin-1: %q", c.String("requirepass"))
	}
}

func TestCarriageReturnsAloneAreRefused(t *testing.T) {
	const conf = "# ours\rrequirepass pw\r"
	included := writeFile(t, filepath.Join(t.TempDir(), "included"), conf)
	for _, text := range []string{conf, "include " + included + "\n"} {
		_, err := New().ParseReader("file", strings.NewReader(text))
		if !errors.Is(err, ErrSyntax) || !strings.Contains(err.Error(), "carriage return") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestUsers(t *testing.T) {
	c := load(t, "port 1\nuser anna on >pw ~*\nuser default off")
	users := c.Users()
	if len(users) != 2 || users[0].Line != 2 || strings.Join(users[0].Args, " ") != "anna on >pw ~*" {
		t.Errorf("%v", users)
	}
}

func TestIncludes(t *testing.T) {
	dir := t.TempDir()
	write := func(name, conf string) string {
		return writeFile(t, filepath.Join(dir, name), strings.ReplaceAll(conf, "DIR", dir))
	}
	write("a.inc", "maxclients 1\ntimeout 1")
	write("b.inc", "maxclients 2\nrdbcompression no")
	main := write("main.conf", "include DIR/*.inc\ninclude DIR/*.none\ntimeout 9\n")
	c := New()
	warnings, err := c.ParseFile(main)
	if err != nil || c.Int("maxclients") != 2 || c.Int("timeout") != 9 || c.File() != main {
		t.Fatal(err, c.Int("maxclients"), c.Int("timeout"), c.File())
	}
	if len(warnings) != 1 || warnings[0].File != filepath.Join(dir, "b.inc") || warnings[0].Line != 2 {
		t.Errorf("%v", warnings)
	}

	write("b.inc", "\nport x")
	if _, err := New().ParseFile(main); err == nil || !strings.HasPrefix(err.Error(), filepath.Join(dir, "b.inc")+":2: 'port'") {
		t.Error(err)
	}
	loop := write("loop.conf", "include DIR/loop.conf")
	if _, err := New().ParseFile(loop); !errors.Is(err, ErrLimit) {
		t.Error(err)
	}
	wide := write("wide.conf", strings.Repeat("include DIR/a.inc\n", includeFilesMax+1))
	if _, err := New().ParseFile(wide); !errors.Is(err, ErrLimit) {
		t.Error(err)
	}
	if _, err := New().ParseFile(filepath.Join(dir, "none")); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

func parseFlags(t *testing.T, args ...string) (*pflag.FlagSet, error) {
	t.Helper()
	fs := pflag.NewFlagSet("server", pflag.ContinueOnError)
	BindFlags(fs)
	return fs, fs.Parse(args)
}

func TestFlagsWinOverTheFile(t *testing.T) {
	fs, err := parseFlags(t, "--maxclients", "7", "--data-dir=/d", "--bootstrap", "--resp-addr", "127.0.0.1:7001",
		"--join", "a:1", "--join", "b:2,c:3", "--protected-mode", "no", "--slaveof", "h 1", "--rdbcompression=false",
		"--client-output-buffer-limit", "normal 1 2 3", "--client-output-buffer-limit", "pubsub 4 5 6")
	testenv.Must(t, err)
	c := load(t, "maxclients 5\nport 1\njoin z:9\ntimeout 4")
	warnings, err := c.ApplyFlags(fs)
	testenv.Must(t, err)
	for name, want := range map[string]string{
		"maxclients": "7", "dir": "/d", "bootstrap": "yes", "port": "7001", "bind": "127.0.0.1", "join": "a:1 b:2 c:3",
		"protected-mode": "no", "replicaof": "h 1", "timeout": "4",
		"client-output-buffer-limit": "normal 1 2 3 slave 268435456 67108864 60 pubsub 4 5 6",
	} {
		if got := c.String(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if len(warnings) != 1 || warnings[0].String() != "--rdbcompression has no effect here: Raft manages snapshots" {
		t.Errorf("%v", warnings)
	}
}

func TestSecretsFromTheEnvironment(t *testing.T) {
	t.Setenv("REDOUBT_REQUIREPASS", "of the environment")
	t.Setenv("REDOUBT_MASTERAUTH", "of the environment")
	t.Setenv("REDOUBT_PORT", "7")
	fs, err := parseFlags(t, "--masterauth", "of the flag")
	testenv.Must(t, err)
	c := load(t, "requirepass file\nmasterauth file\nport 1")
	if _, err := c.ApplyFlags(fs); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"requirepass": "of the environment", "masterauth": "of the flag", "port": "1"} {
		if got := c.String(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestFlagErrors(t *testing.T) {
	for arg, want := range map[string]string{
		"--maxclients=abc": `invalid argument "abc" for "--maxclients" flag: it takes an integer from 1 to 4294967295`,
		"--resp-addr=x":    `invalid argument "x" for "--resp-addr" flag: it takes host:port`,
		"--daemonize=yes":  `invalid argument "yes" for "--daemonize" flag: it takes no (a service manager runs the server in the background)`,
	} {
		if _, err := parseFlags(t, arg); err == nil || err.Error() != want {
			t.Errorf("%s: %v", arg, err)
		}
	}
	fs, _ := parseFlags(t, "--join", strings.Repeat("a:1,", joinAddrsMax), "--join", "b:1")
	if _, err := New().ApplyFlags(fs); !errors.Is(err, ErrInvalidValue) {
		t.Error(err)
	}
}

func TestFlagPortWinsOverRespAddr(t *testing.T) {
	fs, _ := parseFlags(t, "--port", "9", "--resp-addr", "h:8")
	c := New()
	if _, err := c.ApplyFlags(fs); err != nil || c.String("port") != "9" || c.String("bind") != "h" {
		t.Error(err, c.String("port"), c.String("bind"))
	}
}

func TestFlagHelpHidesOldNames(t *testing.T) {
	fs, _ := parseFlags(t)
	help := fs.FlagUsages()
	for _, flag := range []string{"--maxclients", "--data-dir", "--requirepass"} {
		if !strings.Contains(help, flag+" ") {
			t.Errorf("%s is not in the help text", flag)
		}
	}
	for _, flag := range []string{"--slaveof", "--rdbcompression", "--key-load-delay"} {
		if strings.Contains(help, flag) {
			t.Errorf("%s is in the help text", flag)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{
		"port 1\nsave 1 2\n", "client-output-buffer-limit normal 1kb 2 3", "requirepass \"\\x00a\"", "notify-keyspace-events KEA",
		"maxmemory-clients 5%\nunixsocketperm 7", "join a:1,b:2", "latency-tracking-info-percentiles 1e1 nan", "resp-addr :1",
		"shutdown-on-sigint now save", "oom-score-adj-values 1 2 3", "bind \"a b\" c",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if strings.Contains(strings.ToLower(string(data)), "include") || strings.Contains(string(data), "\\") {
			return // The fuzzer must not read other files.
		}
		c := New()
		if _, err := c.ParseReader("fuzz", strings.NewReader(string(data))); err != nil {
			return
		}
		// Every accepted configuration must survive a rewrite.
		if _, err := c.rewritten("fuzz", nil, c.values()); err != nil {
			t.Fatal(err)
		}
		if _, err := c.rewritten("fuzz", data, c.values()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestUnknownWordThatMayBeAPasswordIsNotRepeated(t *testing.T) {
	for _, line := range [][]string{{"hunter2"}, {">hunter2", "~*"}, {"requirepass=hunter2"}, {"hunter2!", "+@all"}, {"hunter2pass"}} {
		if shown := showUnknown(line[0], len(line) > 1); strings.Contains(shown, "hunter") {
			t.Errorf("%q is shown as %q", line, shown)
		}
	}
}
