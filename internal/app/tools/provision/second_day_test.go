package provision

import (
	"os"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// installed returns a folder, and the server db1 with its node and a proxy running.
func installed(t *testing.T) (folder, *server) {
	f, s := newFolder(t), newServer(t)
	testenv.Must(t, s.install(f.path("db1.node"), false))
	testenv.Must(t, s.install(f.path(proxyFile), false))
	s.running = true
	return f, s
}

// pass installs a file twice. The first pass must change the given files below /etc and say so, and the second nothing.
func (s *server) pass(t *testing.T, o Install, wantChanged string) {
	t.Helper()
	for _, want := range []string{wantChanged, ""} {
		expect(t, folder(s.root.path("etc")), "", want, func() error { return s.run(o) })
		changesNothing := want == "" || strings.HasSuffix(want, receiptFile) && !strings.Contains(want, " ")
		if strings.HasSuffix(s.printed.String(), "nothing was changed\n") != changesNothing {
			t.Errorf("it has changed %q, and says:\n%s", want, &s.printed)
		}
	}
}

func (s *server) read(t *testing.T, name string) string {
	return testenv.ReadText(t, s.root.path("etc/"+name))
}

func (s *server) edit(t *testing.T, name, old, replacement string) {
	testenv.Contains(t, s.read(t, name), old)
	testenv.WriteFile(t, s.root.path("etc/"+name), strings.ReplaceAll(s.read(t, name), old, replacement))
}

func TestSameFileKeepsLaterChanges(t *testing.T) {
	f, s := installed(t)
	s.edit(t, "redoubt/redoubt.conf", " db3:6379", " db9:6379")
	s.edit(t, "redoubt-proxy/proxy.env", "db3", "db9")
	other := readTree(t, newFolder(t))
	for name, source := range map[string]string{
		"redoubt/" + nodeCA: caCert, "redoubt/" + nodeCert: "tls/db1.crt", "redoubt/" + nodeKey: "tls/db1.key",
		"redoubt-proxy/" + proxyCA: caCert, "redoubt-proxy/" + proxyPass: proxySecret,
	} {
		testenv.WriteFile(t, s.root.path("etc/"+name), other[source])
	}
	testenv.Must(t, os.Remove(s.etc.path(nodeEnv)))
	s.pass(t, Install{File: f.path(proxyFile), Start: true}, "")
	s.pass(t, Install{File: f.path("db1.node"), Start: true}, "")
	testenv.Contains(t, s.printed.String(), "kept "+s.etc.path(nodeConf))
}

func TestNewFileBringsOnlyItsListOfNodes(t *testing.T) {
	for _, hasReceipts := range []bool{true, false} {
		f, s := installed(t)
		s.edit(t, "redoubt/redoubt.conf", "1gb", "3gb")
		s.edit(t, "redoubt/redoubt.conf", "\n", "\r\n")
		s.edit(t, "redoubt-proxy/proxy.env", "OPTIONS=", "OPTIONS=--timeout 9s ")
		if !hasReceipts {
			testenv.Must(t, os.Remove(s.etc.path(receiptFile)))
			testenv.Must(t, os.Remove(s.root.path("etc/redoubt-proxy/"+receiptFile)))
		}
		testenv.Must(t, runInit(f, Init{Hosts: []string{"db4", "db5"}, Add: true}))
		s.pass(t, Install{File: f.path(proxyFile)}, "redoubt-proxy/installed redoubt-proxy/proxy.env")
		testenv.Must(t, runInit(f, Init{Hosts: []string{"db2", "db3"}, Retire: true}))
		s.pass(t, Install{File: f.path("db1.node")}, "redoubt/installed redoubt/redoubt.conf")
		testenv.Must(t, s.install(f.path(proxyFile), false))
		testenv.Contains(t, s.printed.String(), "sudo systemctl restart redoubt-proxy")

		testenv.Contains(t, s.read(t, "redoubt-proxy/proxy.env"), "\nNODES=db1:6390,db4:6390,db5:6390\n", "--timeout 9s")
		testenv.Contains(t, s.read(t, "redoubt/redoubt.conf"), "\njoin db1:6379 db4:6379 db5:6379\nmaxmemory 3gb")
	}
}

func TestOutdatedFileUndoesNothing(t *testing.T) {
	f, s := installed(t)
	first, outdated := readTree(t, f), folder(t.TempDir())
	for _, step := range []Init{
		{Hosts: []string{"db4"}, Add: true}, {Hosts: []string{"db4"}, Retire: true}, {Hosts: []string{"db3"}, Retire: true},
		{NewAuthority: true},
	} {
		testenv.Must(t, runInit(f, step))
		for _, name := range []string{"db1.node", proxyFile} {
			testenv.Must(t, s.install(f.path(name), false))
			s.pass(t, Install{File: testenv.WriteFile(t, outdated.path(name), first[name])}, "")
		}
		if got, want := s.read(t, "redoubt-proxy/proxy.env"), strings.Count(testenv.ReadText(t, f.path(proxyFile)), ":6390"); strings.Count(got, ":6390") != want {
			t.Errorf("after %+v the proxy has:\n%s", step, got)
		}
	}
}

func TestEditedListsStayWithoutAReceipt(t *testing.T) {
	f, s := installed(t)
	s.edit(t, "redoubt/redoubt.conf", " db3:6379", " db9:6379")
	s.edit(t, "redoubt-proxy/proxy.env", "NODES=", "NODES=db9:6390,")
	for file, name := range map[string]string{"db1.node": "redoubt/installed", proxyFile: "redoubt-proxy/installed"} {
		testenv.Must(t, os.Remove(s.root.path("etc/"+name)))
		s.pass(t, Install{File: f.path(file)}, name)
	}
}

func TestRetire(t *testing.T) {
	f := newFolder(t)
	retire := func(wantError, wantChanged string, hosts ...string) {
		t.Helper()
		expect(t, f, wantError, wantChanged, func() error { return runInit(f, Init{Hosts: hosts, Retire: true}) })
	}
	retire("needs the hosts", "")
	retire("has no host db7", "", "db7")
	retire("has no host ../ca", "", "../ca")
	retire("must remain", "", "db2", "db3")
	retire("", "app.proxy cluster.json db1.node db2.node db3.node env tls/db1.key", "db1")
	retire("", "", "db1")

	// New machines at the founders' addresses must not begin a second cluster.
	testenv.Must(t, runInit(f, Init{Hosts: []string{"db1"}, Add: true}))
	for name, text := range readTree(t, f) {
		if strings.Contains(text, "bootstrap") {
			t.Errorf("%s could begin a cluster", name)
		}
	}
	testenv.Must(t, newServer(t).install(f.path("db1.node"), false))
}

// finishNewAuthority takes a folder that has a new authority through the steps that remain.
func finishNewAuthority(t *testing.T, f folder, s *server, renewed string) {
	node, proxy := f.path("db1.node"), f.path(proxyFile)
	s.pass(t, Install{File: node, Authority: true}, "redoubt/installed redoubt/tls/ca.crt")
	s.pass(t, Install{File: proxy, Authority: true}, "redoubt-proxy/ca.crt redoubt-proxy/installed")
	testenv.Must(t, runInit(f, Init{Renew: true}))
	testenv.Must(t, runInit(f, Init{DropAuthority: true}))
	expect(t, s.root, "with --renew first", "", func() error { return s.run(Install{File: node, Authority: true}) })
	s.pass(t, Install{File: node, Renew: true}, renewed)
	s.pass(t, Install{File: node, Authority: true}, "redoubt/installed redoubt/tls/ca.crt")
	s.pass(t, Install{File: proxy, Renew: true}, "redoubt-proxy/ca.crt redoubt-proxy/installed")
	if n := len(certificates(s.read(t, "redoubt/tls/ca.crt"))); n != 1 || !f.lacks(formerCA) {
		t.Errorf("the node trusts %d authorities", n)
	}
}

func TestChangeOfTheAuthority(t *testing.T) {
	f, s := installed(t)
	// An interrupted run has replaced only the key.
	testenv.WriteFile(t, f.path(formerCA), testenv.ReadText(t, f.path(caCert)))
	testenv.WriteFile(t, f.path(caKey), readTree(t, newFolder(t))[caKey])
	for _, want := range []string{"app.proxy ca.crt ca.key db1.node db2.node db3.node", ""} {
		expect(t, f, "", want, func() error { return runInit(f, Init{NewAuthority: true}) })
	}
	expect(t, f, "needs the former authority", "", func() error { return runInit(f, Init{DropAuthority: true}) })
	finishNewAuthority(t, f, s, "redoubt/installed redoubt/tls/node.crt")
}

func TestLostFolder(t *testing.T) {
	lost, s := installed(t)
	s.edit(t, "redoubt/redoubt.conf", "1gb", "3000")
	f, adopt := folder(t.TempDir()), Init{Hosts: founders, From: s.root.path("etc")}
	expect(t, lost, "has a cluster already", "", func() error { return runInit(lost, adopt) })
	expect(t, f, "--from takes", "", func() error { return runInit(f, Init{Hosts: founders, From: string(s.etc)}) })
	testenv.Must(t, runInit(f, adopt))
	expect(t, f, "", "", func() error { return runInit(f, adopt) })
	before, after := readTree(t, lost), readTree(t, f)
	for _, name := range []string{clientSecret, nodeSecret, proxySecret, archiveSecret} {
		if before[name] != after[name] {
			t.Errorf("%s has changed", name)
		}
	}
	testenv.Contains(t, after["db1.node"], "db3:6379\nmaxmemory 3000\narchive-url s3://bucket/db\n")
	expect(t, s.root, "--authority first", "", func() error { return s.install(f.path("db1.node"), true) })
	finishNewAuthority(t, f, s, "redoubt/installed redoubt/tls/node.crt redoubt/tls/node.key")
	s.pass(t, Install{File: f.path("db1.node")}, "redoubt/installed")
	s.pass(t, Install{File: lost.path("db1.node")}, "")
}
