package provision

import (
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"unicode/utf16"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func crlf(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }

// savings are the ways in which an editor or a cloud changes any text file.
var savings = map[string]func(string) string{
	"CRLF":            crlf,
	"byte order mark": func(text string) string { return "\ufeff" + text },
	"no last break":   func(text string) string { return strings.TrimSuffix(text, "\n") },
	"empty last line": func(text string) string { return text + " \n" },
	"UTF-16": func(text string) string {
		var data []byte
		for _, unit := range utf16.Encode([]rune("\ufeff" + crlf(text))) {
			data = append(data, byte(unit), byte(unit>>8))
		}
		return string(data)
	},
}

// pastings also have the changes that a password's file cannot undergo.
func pastings() map[string]func(string) string {
	all := maps.Clone(savings)
	all["empty first line"] = func(text string) string { return "\n" + text }
	all["indented"] = func(text string) string { return "  " + strings.ReplaceAll(text, "\n", " \n  ") }
	return all
}

func resave(t *testing.T, path string, change func(string) string) {
	testenv.WriteFile(t, path, change(testenv.ReadText(t, path)))
}

func TestBundlesAsTheyArrive(t *testing.T) {
	f, clean := installed(t)
	for name, change := range pastings() {
		s := newServer(t)
		for _, file := range []string{"db1.node", proxyFile} {
			arrived := testenv.WriteFile(t, t.TempDir()+"/file", change(testenv.ReadText(t, f.path(file))))
			if err := s.install(arrived, false); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if !maps.Equal(readTree(t, s.root), readTree(t, clean.root)) {
			t.Errorf("%s: other files were installed", name)
		}
	}
	edited := "\ufeff\r\n" + crlf(strings.Replace(testenv.ReadText(t, f.path("db1.node")), "1gb", "3gb", 1))
	s := newServer(t)
	testenv.Must(t, s.install(testenv.WriteFile(t, f.path("edited"), edited), false))
	testenv.Contains(t, s.read(t, "redoubt/"+nodeConf), "\nmaxmemory 3gb\n")
}

func TestInstalledFilesAsTheyAreSaved(t *testing.T) {
	for _, change := range savings {
		f, s := newFolder(t), newServer(t)
		resave(t, s.etc.path(nodeConf), change)
		testenv.Must(t, s.install(f.path("db1.node"), false))
		for _, name := range []string{nodeCA, nodeCert, nodeKey, nodeConf, receiptFile} {
			resave(t, s.etc.path(name), change)
		}
		s.pass(t, Install{File: f.path("db1.node")}, "")
		testenv.Must(t, runInit(f, Init{Renew: true}))
		s.pass(t, Install{File: f.path("db1.node"), Renew: true}, "redoubt/installed redoubt/tls/node.crt")
	}
}

func TestFolderAsItIsSaved(t *testing.T) {
	for name, change := range savings {
		f := newFolder(t)
		before := readTree(t, f)
		for file := range before {
			resave(t, f.path(file), change)
		}
		testenv.Must(t, runInit(f, Init{}))
		after := readTree(t, f)
		for _, file := range []string{"db1.node", proxyFile, envFile} {
			if after[file] != before[file] {
				t.Errorf("%s: %s has changed", name, file)
			}
		}
		if got := passwordOfEnv(t, f); got+"\n" != before[clientSecret] {
			t.Errorf("%s: env gives %q", name, got)
		}
		testenv.Must(t, runInit(f, Init{Renew: true}))
	}
}

func TestCarriageReturnsAloneAreRefused(t *testing.T) {
	cr := func(text string) string { return strings.ReplaceAll(text, "\n", "\r") }
	for _, name := range []string{caCert, planFile, "db1.node", "tls/db1.key"} {
		f := newFolder(t)
		resave(t, f.path(name), cr)
		expect(t, f, "carriage return", "", func() error { return runInit(f, Init{}) })
	}
	f, s := installed(t)
	for _, path := range []string{s.etc.path(nodeConf), f.path("db1.node")} {
		resave(t, path, cr)
		testenv.Contains(t, fmt.Sprint(s.install(f.path("db1.node"), false)), path+": the lines end with a carriage return")
	}
}

func TestJoinedAuthoritiesAreRefused(t *testing.T) {
	f := newFolder(t)
	resave(t, f.path(caCert), func(text string) string { return text + strings.TrimSpace(text) + text })
	expect(t, f, "PEM block is damaged", "", func() error { return runInit(f, Init{}) })
}

// Release 1.2.0 gave the proxy a password with a byte order mark as it is, and a proxy now drops that mark.
func TestProxyGetsAPasswordWithAMark(t *testing.T) {
	const password = byteOrderMark + "pw"
	f, s := newFolder(t), newServer(t)
	savePasswords(t, f, password+"\n")
	p, err := f.readPlan()
	testenv.Must(t, err)
	testenv.Must(t, new(Init).writeDerived(nil, f, p))
	resave(t, f.path(proxyFile), func(file string) string {
		text, _ := cutSeal(strings.Replace(file, byteOrderMark, "", 1))
		return text + sealOf(text)
	})
	testenv.Must(t, s.install(f.path("db1.node"), false))
	testenv.Must(t, s.install(f.path(proxyFile), false))
	replacement := folder(t.TempDir())
	testenv.Must(t, runInit(replacement, Init{Hosts: founders, From: s.root.path("etc")}))
	expectPasswords(t, replacement, password)

	testenv.Must(t, runInit(f, Init{}))
	expectPasswords(t, f, password)
	testenv.Must(t, s.install(f.path(proxyFile), false))
	if got := proxyPassword(s.read(t, "redoubt-proxy/"+proxyPass)); got != password {
		t.Errorf("the proxy reads %q", got)
	}
}

func TestDamagedCertificateReachesNoBundle(t *testing.T) {
	f := newFolder(t)
	testenv.WriteFile(t, f.path("tls/db2.crt"), "")
	expect(t, f, "redoubt init db2 --renew", "", func() error { return runInit(f, Init{}) })
	expect(t, f, "", "db2.node tls/db2.crt", func() error { return runInit(f, Init{Hosts: []string{"db2"}, Renew: true}) })
}

func TestLostFolderNeedsTheAuthority(t *testing.T) {
	_, s := installed(t)
	f := folder(t.TempDir())
	testenv.WriteFile(t, s.etc.path(nodeCA), "")
	expect(t, f, "has no certificate", "", func() error { return runInit(f, Init{Hosts: founders, From: s.root.path("etc")}) })
}

func passwordOfEnv(t *testing.T, f folder) string {
	out, err := exec.Command("sh", "-c", `. "$0" && printf %s "$REDISCLI_AUTH"`, f.path(envFile)).Output()
	testenv.Must(t, err)
	return string(out)
}

func expectPasswords(t *testing.T, f folder, want string) {
	t.Helper()
	got := f.issuedPasswords(founders)
	if got[clientSecret] != want || got[nodeSecret] != want || got[proxySecret] != want || passwordOfEnv(t, f) != want {
		t.Errorf("the bundles have %q and env has %q, want %q", got, passwordOfEnv(t, f), want)
	}
}

func savePasswords(t *testing.T, f folder, text string) {
	for _, name := range []string{clientSecret, nodeSecret, proxySecret} {
		testenv.WriteFile(t, f.path(name), text)
	}
}

func TestChangedPassword(t *testing.T) {
	f := newFolder(t)
	for name, change := range savings {
		savePasswords(t, f, change(name+"\n"))
		testenv.Must(t, runInit(f, Init{}))
		expectPasswords(t, f, name)
	}
	for text, want := range map[string]string{"# ours\npw\n": "one line", "\npw\n": "one line", "\ufeff\r\n": "is empty"} {
		savePasswords(t, f, text)
		expect(t, f, want, "", func() error { return runInit(f, Init{MaxMemory: "2gb"}) })
	}
	savePasswords(t, f, strings.Repeat("x", 1<<16))
	expect(t, f, "would refuse its settings", "", func() error { return runInit(f, Init{MaxMemory: "2gb"}) })
}

func TestIssuedPasswordsStay(t *testing.T) {
	for _, password := range []string{"\ufeffpw", "pw ", "pw # ours", "one\r\ntwo"} {
		// These are the files of 1.1.0, which removed only the final line break.
		f, s := newFolder(t), newServer(t)
		savePasswords(t, f, password+"\r\n")
		p, err := f.readPlan()
		testenv.Must(t, err)
		testenv.Must(t, new(Init).writeDerived(nil, f, p))
		testenv.Must(t, s.install(f.path("db1.node"), false))
		testenv.Must(t, s.install(f.path(proxyFile), false))

		testenv.Contains(t, printedBy(t, f, Init{}), "clients must send too")
		expectPasswords(t, f, password)
		for _, name := range []string{"db1.node", "db2.node", "db3.node", proxyFile} {
			testenv.Must(t, os.Remove(f.path(name)))
		}
		testenv.Must(t, runInit(f, Init{}))
		expectPasswords(t, f, password)

		replacement := folder(t.TempDir())
		for range 2 {
			testenv.Must(t, runInit(replacement, Init{Hosts: founders, From: s.root.path("etc")}))
			expectPasswords(t, replacement, password)
		}
	}
}

func TestCredentials(t *testing.T) {
	const id, secret = "AWS_ACCESS_KEY_ID=id\n", "AWS_SECRET_ACCESS_KEY="
	run := func(f folder, text string) error {
		return runInit(f, Init{Hosts: founders, CredentialsFile: testenv.WriteFile(t, t.TempDir()+"/file", text)})
	}
	for text, want := range map[string]string{
		id:                              "no value for AWS_SECRET_ACCESS_KEY",
		id + secret:                     "no value for AWS_SECRET_ACCESS_KEY",
		id + secret + `""`:              "no value for AWS_SECRET_ACCESS_KEY",
		secret + "hush":                 "no value for AWS_ACCESS_KEY_ID",
		id + secret + "hush # ours":     "remark behind AWS_SECRET_ACCESS_KEY",
		id + secret + " # to be filled": "remark behind AWS_SECRET_ACCESS_KEY",
		id + secret + `"hush" ; ours`:   "remark behind AWS_SECRET_ACCESS_KEY",
		id + secret + `"hush`:           "is not closed",
		"# nothing\n":                   "only lines",
	} {
		f := folder(t.TempDir())
		expect(t, f, want, "", func() error { return run(f, text) })
	}
	for _, text := range []string{
		id + secret + "a#b;c//d", id + secret + "//a", id + secret + `"a #b"`, keyPair + "AWS_SESSION_TOKEN=\n", "AWS_PROFILE=db\n",
	} {
		testenv.Must(t, run(folder(t.TempDir()), text))
	}
	for _, change := range pastings() {
		f := folder(t.TempDir())
		testenv.Must(t, run(f, change(keyPair)))
		testenv.Contains(t, testenv.ReadText(t, f.path("db1.node")), "<==\n"+keyPair+"==>")
		expect(t, f, "", "", func() error { return run(f, keyPair) })
	}
	f := newFolder(t)
	testenv.WriteFile(t, f.path(archiveSecret), id)
	testenv.Contains(t, printedBy(t, f, Init{Renew: true}), "no value for AWS_SECRET_ACCESS_KEY")
}

func TestBlanksAroundZones(t *testing.T) {
	f, typed := folder(t.TempDir()), Init{Hosts: founders, Zones: []string{"a", " a", " b"}}
	testenv.Must(t, runInit(f, typed))
	testenv.Contains(t, testenv.ReadText(t, f.path("db2.node")), "\nzone a\n")

	resave(t, f.path(planFile), func(text string) string { return strings.Replace(text, `"db2": "a"`, `"db2": " a"`, 1) })
	typed.Renew = true
	testenv.Contains(t, printedBy(t, f, typed), `db2 had the zone " a"`)
	testenv.Contains(t, testenv.ReadText(t, f.path("db2.node")), "\nzone a\n")
}

func TestWarningsOfLikelySlips(t *testing.T) {
	f := folder(t.TempDir())
	testenv.Contains(t, printedBy(t, f, Init{Hosts: founders, Zones: []string{"a", "A", "c"}}), "a and A count as two zones")
	if out := printedBy(t, f, Init{Hosts: founders, Zones: []string{"a", "a", "c"}}); strings.Contains(out, "two zones") {
		t.Errorf("the corrected run still warns:\n%s", out)
	}
	testenv.Contains(t, printedBy(t, folder(t.TempDir()), Init{Hosts: []string{"localhost", "db2", "db3"}}), "cannot reach localhost")
}

func TestUnitIsNoHost(t *testing.T) {
	f, four := folder(t.TempDir()), []string{"db1", "db2", "db3", "gb"}
	expect(t, f, "without a blank", "", func() error { return runInit(f, Init{Hosts: four, MaxMemory: "4"}) })
	for _, size := range []string{"0", "4000000000"} {
		testenv.Must(t, runInit(f, Init{Hosts: four, MaxMemory: size}))
	}
	resave(t, f.path(planFile), func(text string) string { return strings.Replace(text, "4000000000", "4", 1) })
	expect(t, f, "start again", "", func() error { return runInit(f, Init{Hosts: founders, MaxMemory: "4gb"}) })
	testenv.Contains(t, printedBy(t, f, Init{}), "only 4 bytes", "start again")
}

func TestCorrectedRunKeepsTheFounders(t *testing.T) {
	f := folder(t.TempDir())
	testenv.Must(t, runInit(f, Init{Hosts: []string{"db1", "db2", "db3", "bd4"}}))
	first := testenv.ReadText(t, f.path("db1.node"))
	expect(t, f, "start again", "", func() error { return runInit(f, Init{Hosts: []string{"db1", "db2", "db3", "db4"}}) })
	for _, o := range []Init{{Hosts: founders}, {Hosts: []string{"db4"}, Add: true}} {
		testenv.Contains(t, printedBy(t, f, o), "all of db1 db2 db3 bd4 run", "start again")
		testenv.Contains(t, testenv.ReadText(t, f.path("db1.node")), first)
	}
	for _, o := range []Init{{}, {Hosts: founders[:1]}, {Hosts: founders, Renew: true}, {Hosts: []string{"db1", "db2", "db3", "bd4"}}} {
		if out := printedBy(t, f, o); strings.Contains(out, "start again") {
			t.Errorf("%+v:\n%s", o, out)
		}
	}
	testenv.Contains(t, printedBy(t, f, Init{Hosts: []string{"bd4"}, Retire: true}), "start again")
}

func TestNoMoreFoundersThanTheServerTakes(t *testing.T) {
	var hosts []string
	for i := range 65 {
		hosts = append(hosts, fmt.Sprint("db", i))
	}
	f := folder(t.TempDir())
	expect(t, f, "bootstrap-expect", "", func() error { return runInit(f, Init{Hosts: hosts}) })
	testenv.Must(t, new(plan).apply(&Init{Hosts: hosts[:64]}))
}

func TestAdviceOnTheArchivesFolder(t *testing.T) {
	for dir, want := range map[string]string{
		"/mnt": "", "/mnt/a": "", "/srv/a": "ReadWritePaths", "/homework": "ReadWritePaths", "/mnt2": "ReadWritePaths",
		"/home/a": "hides", "/root": "hides", "/run/user/1/a": "hides", "/mnt/../home/a": "hides", "/tmp/a": "hides",
	} {
		got := strings.Join((&plan{ArchiveURL: "file://" + dir}).warnings(), "")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q", dir, got)
		}
	}
}

type occupied struct{ unplugged }

func (occupied) Listen(string) (net.Listener, error) { return nil, syscall.EADDRINUSE }

func TestMetricsOfTheProxy(t *testing.T) {
	const conf, flag = "redoubt-proxy/proxy.env", " --http 127.0.0.1:9122\n"
	f, s := installed(t)
	s.edit(t, conf, flag, "\n")
	testenv.Must(t, os.Remove(s.root.path("etc/redoubt-proxy/"+receiptFile))) // So is a machine of 1.1.0.
	s.pass(t, Install{File: f.path(proxyFile)}, "redoubt-proxy/installed")

	text, _ := cutSeal(withoutMetrics(testenv.ReadText(t, f.path(proxyFile))))
	testenv.WriteFile(t, f.path(proxyFile), strings.Replace(text, "--tls", "--timeout 9s --tls", 1)+sealOf(text))
	expect(t, f, "", "", func() error { return runInit(f, Init{}) })
	testenv.WriteFile(t, f.path(proxyFile), text+sealOf(text))
	expect(t, f, "", proxyFile, func() error { return runInit(f, Init{}) })

	s = newServer(t)
	s.network = occupied{}
	testenv.Must(t, s.install(f.path(proxyFile), false))
	testenv.Contains(t, s.printed.String(), "serves no metrics")
	testenv.Contains(t, s.read(t, conf), "--cacert /etc/redoubt-proxy/ca.crt\n")

	testenv.WriteFile(t, s.root.path("etc/"+conf), strings.Replace(s.read(t, conf), "--cacert /", "--pipeline-order slot --cacert /", 1))
	testenv.Must(t, s.install(f.path(proxyFile), false))
	testenv.Contains(t, s.printed.String(), "this proxy has --pipeline-order slot")
}

func TestFolderWithTheChoiceOfRelease120(t *testing.T) {
	const line, name = "initial-keep-settings yes", "db1.node"
	f, _ := installed(t)
	text, _ := cutSeal(testenv.ReadText(t, f.path(name)))
	old := withChoice(text)
	if strings.Contains(text, line) || !strings.Contains(old, line) {
		t.Fatalf("init writes:\n%s", text)
	}
	for _, file := range []string{strings.Replace(old, "\nport 0\n", "\nport 0\nmaxmemory 1gb\n", 1), old} {
		testenv.WriteFile(t, f.path(name), file+sealOf(old))
		testenv.Must(t, newServer(t).install(f.path(name), false))
		testenv.Must(t, runInit(f, Init{}))
		if isEdited, stays := file != old, testenv.ReadText(t, f.path(name)) == file+sealOf(old); isEdited != stays {
			t.Errorf("edited: %v, stays: %v", isEdited, stays)
		}
	}
}

// A server that was installed from a folder of 1.2.0 has a line which the folder has lost since.
func TestInstallOverTheChoiceOfRelease120(t *testing.T) {
	const name = "db1.node"
	f, _ := installed(t)
	text, _ := cutSeal(testenv.ReadText(t, f.path(name)))
	testenv.WriteFile(t, f.path(name), withChoice(text)+sealOf(withChoice(text)))
	s := newServer(t)
	testenv.Must(t, s.install(f.path(name), false))
	testenv.Must(t, runInit(f, Init{}))
	testenv.Must(t, s.install(f.path(name), false))
}
