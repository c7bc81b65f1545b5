package provision

import (
	"cmp"
	"context"
	"crypto/rand"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var founders = []string{"db1", "db2", "db3"}

const keyPair = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hush\n"

func runInit(f folder, o Init) error {
	o.Dir, o.CADays, o.NodeDays = string(f), 10, 5
	return o.Run(terminal.Discard())
}

func newFolder(t *testing.T) folder {
	f := folder(t.TempDir())
	credentials := testenv.WriteFile(t, t.TempDir()+"/bucket.env", keyPair)
	testenv.Must(t, runInit(f, Init{Hosts: founders, ArchiveURL: "s3://bucket/db", CredentialsFile: credentials}))
	return f
}

func readTree(t *testing.T, f folder) map[string]string {
	files := make(map[string]string)
	testenv.Must(t, fs.WalkDir(os.DirFS(string(f)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files[name] = testenv.ReadText(t, f.path(name))
		}
		return err
	}))
	return files
}

// expect checks an action's error, which is "" for none, and which files it changes.
func expect(t *testing.T, f folder, wantError, wantChanged string, action func() error) {
	t.Helper()
	before := readTree(t, f)
	if err := action(); (err == nil) != (wantError == "") || err != nil && !strings.Contains(err.Error(), wantError) {
		t.Errorf("the error is %v, want %q", err, wantError)
	}
	after := readTree(t, f)
	names := maps.Clone(before)
	maps.Copy(names, after)
	maps.DeleteFunc(names, func(name, _ string) bool { return before[name] == after[name] })
	if changed := strings.Join(slices.Sorted(maps.Keys(names)), " "); changed != wantChanged {
		t.Errorf("it has changed %q, want %q", changed, wantChanged)
	}
}

func TestSecretsGoOnlyWhereTheyAreNeeded(t *testing.T) {
	f := newFolder(t)
	var printed strings.Builder
	again := Init{Dir: string(f)}
	testenv.Must(t, again.Run(terminal.New(nil, &printed, &printed)))
	files := readTree(t, f)
	for name := range files {
		info, err := os.Stat(f.path(name))
		testenv.Must(t, err)
		if info.Mode() != 0o600 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
	files["the output"] = printed.String()
	nodes := []string{"db1.node", "db2.node", "db3.node"}
	for secret, holders := range map[string][]string{
		caKey: nil, clientSecret: nodes, nodeSecret: nodes, archiveSecret: nodes, proxySecret: {proxyFile}, "tls/db1.key": nodes[:1],
	} {
		for name, text := range files {
			if has := strings.Contains(text, strings.TrimSpace(files[secret])); name != secret && has != slices.Contains(holders, name) {
				t.Errorf("%s has %s: %v", name, secret, has)
			}
		}
	}
}

func TestInitRefusesBeforeItWrites(t *testing.T) {
	for want, o := range map[string]Init{
		"three hosts":       {Hosts: founders[:2]},
		"twice":             {Hosts: []string{"a", "b", "a"}},
		"../c":              {Hosts: []string{"a", "b", "../c"}},
		"c:6379":            {Hosts: []string{"a", "b", "c:6379"}},
		"10.0.0.256":        {Hosts: []string{"a", "b", "10.0.0.256"}},
		"for each host":     {Hosts: founders, Zones: []string{"a"}},
		"empty zone":        {Hosts: append([]string{"b,", "c"}, founders...), Zones: []string{"a", ""}},
		"instead of commas": {Hosts: []string{"db1,db2,db3"}},
		"maxmemory":         {Hosts: founders, MaxMemory: "much"},
		"archive-url":       {Hosts: founders, ArchiveURL: "/mnt"},
		"has no cluster":    {Hosts: founders, Add: true},
		"only lines":        {Hosts: founders, CredentialsFile: testenv.WriteFile(t, t.TempDir()+"/profile", "[default]\n")},
	} {
		f := folder(t.TempDir())
		expect(t, f, want, "", func() error { return runInit(f, o) })
	}
}

func TestInitAgain(t *testing.T) {
	f := newFolder(t)
	again := func(o Init, wantError, wantChanged string) {
		t.Helper()
		expect(t, f, wantError, wantChanged, func() error { return runInit(f, o) })
	}
	again(Init{Hosts: founders}, "", "")
	again(Init{Hosts: founders[:1], Renew: true}, "", "db1.node tls/db1.crt")
	again(Init{Renew: true, MaxMemory: "2gb"}, "only certificates", "")
	again(Init{CredentialsFile: testenv.WriteFile(t, t.TempDir()+"/other", "A=b\n")}, "other credentials", "")
	again(Init{Hosts: []string{"db4"}}, "--add", "")
	again(Init{Hosts: []string{"db4"}, Add: true}, "", "app.proxy cluster.json db4.node env tls/db4.crt tls/db4.key")
	further := testenv.ReadText(t, f.path("db4.node"))
	testenv.Contains(t, further, "\njoin db1:6379 db2:6379 db3:6379 db4:6379\n")
	if strings.Contains(further, "bootstrap") {
		t.Error("a further node could begin a cluster")
	}

	testenv.WriteFile(t, f.path("db4.node"), strings.Replace(further, "1gb", "3gb", 1))
	again(Init{}, "", "")
	again(Init{MaxMemory: "2gb"}, "was edited", "cluster.json db1.node db2.node db3.node")
	testenv.Must(t, os.Remove(f.path(nodeSecret)))
	again(Init{}, "would not fit", "")

	lock, err := f.lock()
	testenv.Must(t, err)
	defer lock.Close()
	again(Init{}, "another redoubt init", "")
}

func TestInitFinishesAnInterruptedRun(t *testing.T) {
	whole := readTree(t, newFolder(t))
	order := slices.Concat(passwordFiles, []string{caKey, caCert, planFile, "tls/db1.key", "tls/db1.crt"})
	for last := range order {
		f := folder(t.TempDir())
		for _, name := range order[:last+1] {
			testenv.WriteFile(t, f.path(name), whole[name])
		}
		testenv.Must(t, runInit(f, Init{Hosts: founders}))
		for _, name := range order[:last+1] {
			testenv.Contains(t, testenv.ReadText(t, f.path(name)), whole[name])
		}
		testenv.Must(t, newServer(t).install(f.path("db1.node"), false))
	}
}

// server is the machine db1 with the package, and without a network.
type server struct {
	root, etc folder
	storedID  string
	account   Account
	running   bool
	// network is unplugged if it is nil.
	network network.Network
	// printed is the output of the last installation.
	printed strings.Builder
}

func (*server) OwnHost(_, _ []string) (string, error)      { return "db1", nil }
func (s *server) StoredNodeID(string) (string, error)      { return s.storedID, nil }
func (s *server) Account(string) (Account, error)          { return s.account, nil }
func (s *server) IsRunning(context.Context, []string) bool { return s.running }
func (*server) Give(_, _ string) error                     { return nil }
func (*server) Enable(context.Context, []string) error     { panic("nobody has asked for a start") }

func newServer(t *testing.T) *server {
	root := folder(t.TempDir())
	for _, s := range []*service{nodeService, proxyService} {
		testenv.WriteFile(t, root.path(filepath.Join(s.dir, s.conf)), testenv.ReadText(t, "../../../../deploy/package/"+s.conf))
	}
	return &server{root: root, etc: folder(root.path(nodeService.dir)), account: Account{UID: uint32(os.Getuid())}}
}

func (s *server) install(file string, renew bool) error {
	return s.run(Install{File: file, Renew: renew})
}

func (s *server) run(o Install) error {
	o.Machine, o.Root, o.Network = s, string(s.root), cmp.Or[network.Network](s.network, unplugged{})
	s.printed.Reset()
	return o.Run(context.Background(), terminal.New(nil, &s.printed, &s.printed))
}

func TestInstall(t *testing.T) {
	f, s := newFolder(t), newServer(t)
	own, renew := f.path("db1.node"), false
	install := func(file, wantError, wantChanged string) {
		t.Helper()
		expect(t, s.etc, wantError, wantChanged, func() error { return s.install(file, renew) })
	}
	text := testenv.ReadText(t, own)
	install(f.path(envFile), "is not a .node", "")
	install(testenv.WriteFile(t, f.path("cut"), text[:len(text)/2]), "copy it again", "")
	install(testenv.WriteFile(t, f.path("stray"), strings.Replace(text, nodeEnv, "../stray", 1)), "unknown part", "")
	install(f.path("db2.node"), "this server is db1", "")
	s.storedID = "n1"
	install(own, "data of the node n1", "")
	s.storedID = "db1"
	install(own, "", "installed redoubt.conf redoubt.conf.packaged redoubt.env tls/ca.crt tls/node.crt tls/node.key")
	install(own, "", "")
	testenv.Must(t, os.Rename(s.etc.path(nodeConf+".packaged"), s.etc.path(nodeConf)))
	install(own, "", "redoubt.conf redoubt.conf.packaged")
	foreign := newFolder(t).path("db1.node")
	install(foreign, nodeKey, "")
	testenv.WriteFile(t, s.etc.path(nodeConf), "port 6380\n")
	install(own, "", "")

	renew = true
	testenv.Must(t, runInit(f, Init{Renew: true}))
	install(foreign, "would not trust the certificate: it is signed by another authority", "")
	install(f.path("db2.node"), "is for db2", "")
	install(own, "", "installed "+nodeCert)

	renew = false
	s.etc = folder(s.root.path(proxyService.dir))
	install(f.path(proxyFile), "", "ca.crt installed password proxy.env proxy.env.packaged")
}

func TestRenewalGoesByTheServer(t *testing.T) {
	f, s := newFolder(t), newServer(t)
	testenv.Must(t, s.install(f.path("db1.node"), false))
	ours, foreign := readTree(t, f), readTree(t, newFolder(t))
	for _, c := range []struct{ cert, key, repaired string }{
		{ours["tls/db3.crt"], ours["tls/db3.key"], nodeCert + " " + nodeKey},
		{foreign["tls/db1.crt"], foreign["tls/db1.key"], nodeCert + " " + nodeKey},
		{ours["tls/db1.crt"][:100], ours["tls/db1.key"], nodeCert},
		{"", ours["tls/db1.key"], nodeCert},
	} {
		testenv.WriteFile(t, s.etc.path(nodeCert), c.cert)
		testenv.WriteFile(t, s.etc.path(nodeKey), c.key)
		expect(t, s.etc, "this server is db1", "", func() error { return s.install(f.path("db3.node"), true) })
		expect(t, s.etc, "", c.repaired, func() error { return s.install(f.path("db1.node"), true) })
	}
}

func TestNoSuccessUnlessTheServiceCanRead(t *testing.T) {
	f := newFolder(t)
	for file, paths := range map[string][]string{
		"db1.node": {"redoubt", "redoubt/tls", "redoubt/" + nodeKey, "redoubt/" + nodeCA, "redoubt/" + nodeConf},
		proxyFile:  {"redoubt-proxy", "redoubt-proxy/" + proxyPass},
	} {
		s := newServer(t)
		testenv.Must(t, s.install(f.path(file), false))
		s.account.UID++ // From here on, the service has the rights of others.
		testenv.Must(t, filepath.WalkDir(s.root.path("etc"), func(path string, _ fs.DirEntry, _ error) error {
			return os.Chmod(path, 0o755)
		}))
		for _, path := range paths {
			path = s.root.path("etc/" + path)
			testenv.Must(t, os.Chmod(path, 0o700))
			for _, renew := range []bool{false, true} {
				expect(t, s.root, "cannot read "+path+";", "", func() error { return s.install(f.path(file), renew) })
			}
			testenv.Must(t, os.Chmod(path, 0o755))
			testenv.Must(t, s.install(f.path(file), false))
		}
	}
}

func TestRenewalNamesADamagedAuthority(t *testing.T) {
	f, s := newFolder(t), newServer(t)
	testenv.Must(t, s.install(f.path("db1.node"), false))
	testenv.Must(t, os.Truncate(s.etc.path(nodeCA), 200))
	expect(t, s.etc, "ca.crt is damaged", "", func() error { return s.install(f.path("db1.node"), true) })
}

func TestProxyRefusesTheFileOfAnotherCluster(t *testing.T) {
	own, foreign, s := newFolder(t).path(proxyFile), newFolder(t).path(proxyFile), newServer(t)
	expect(t, s.root, "leave out --renew", "", func() error { return s.install(own, true) })
	testenv.Must(t, s.install(own, false))
	testenv.Must(t, s.install(own, true))
	for _, renew := range []bool{false, true} {
		expect(t, s.root, "restart redoubt-proxy", "", func() error { return s.install(foreign, renew) })
	}
}

func TestPartialFilesAreRemoved(t *testing.T) {
	f, s := newFolder(t), newServer(t)
	testenv.Must(t, s.install(f.path("db1.node"), false))
	testenv.WriteFile(t, f.path(".notes.part-1"), "the operator's")
	name := "tls/.node.key.part-" + rand.Text()
	testenv.WriteFile(t, f.path(name), "a key")
	expect(t, f, "", name, func() error { return runInit(f, Init{}) })
	testenv.WriteFile(t, s.etc.path(name), "a key")
	expect(t, s.etc, "", name, func() error { return s.install(f.path("db1.node"), false) })
}

type unplugged struct{}

func (unplugged) Listen(string) (net.Listener, error)            { return nil, net.ErrClosed }
func (unplugged) Dial(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
