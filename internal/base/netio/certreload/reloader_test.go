package certreload

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type reloaderTest struct {
	*testing.T
	dir      string
	settings Settings
	now      atomic.Int64 // ns
	log      bytes.Buffer
	k        *Reloader
}

func (t *reloaderTest) file(name string) string { return filepath.Join(t.dir, name) }

func (t *reloaderTest) wants(name string) {
	t.Helper()
	if got := t.k.Keys().Server.Leaf.Subject.CommonName; got != name {
		t.Errorf("the certificate is that of %q, not %q", got, name)
	}
	leaf, err := x509.ParseCertificate(t.k.Clients().Certificates[0].Certificate[0])
	if err != nil || leaf.Subject.CommonName != name {
		t.Errorf("clients don't see the certificate of %q: %v", name, err)
	}
}

func startReloader(t *testing.T) *reloaderTest {
	t.Helper()
	kt := &reloaderTest{T: t, dir: t.TempDir()}
	kt.settings.Cert, kt.settings.Key, kt.settings.CA = kt.file("c"), kt.file("k"), kt.file("ca")
	testcert.SelfSigned(t, "first", time.Hour*24*365).Write(kt.file("c"), kt.file("k"))
	testcert.SelfSigned(t, "ca", time.Hour).Write(kt.file("ca"), kt.file("ca.key"))
	k, err := Open(func() Settings { return kt.settings }, slog.New(slog.NewTextHandler(&kt.log, nil)))
	testenv.Must(t, err)
	kt.k = k
	kt.now.Store(time.Now().UnixNano())
	k.now = func() time.Time { return time.Unix(0, kt.now.Load()) }
	return kt
}

// Sessions resume across a rotation of ticket keys, but not across a certificate change.
func TestTickets(t *testing.T) {
	kt := startReloader(t)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return kt.k.Clients(), nil },
	})
	testenv.Must(t, err)
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte("x")) // the tickets come before it
			_ = c.Close()
		}
	}()
	client := &tls.Config{InsecureSkipVerify: true, ClientSessionCache: tls.NewLRUClientSessionCache(0)}
	resumes := func(want bool) {
		t.Helper()
		c, err := tls.Dial("tcp", l.Addr().String(), client)
		testenv.Must(t, err)
		defer c.Close()
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if got := c.ConnectionState().DidResume; got != want {
			t.Errorf("resumed: %v", got)
		}
	}
	resumes(false)
	resumes(true)
	kt.now.Add(int64(ticketKeyLife))
	resumes(true)
	testcert.SelfSigned(t, "second", time.Hour*24*365).Write(kt.file("c"), kt.file("k"))
	kt.now.Add(int64(reloadInterval))
	resumes(false)
	resumes(true)

	settings := kt.k.settings()
	settings.TicketLife = time.Minute
	kt.k.mu.Lock()
	kt.k.settings = func() Settings { return settings }
	kt.k.mu.Unlock()
	testenv.Must(t, kt.k.Reload())
	resumes(false)
	kt.now.Add(int64(time.Minute))
	resumes(true)
	kt.now.Add(int64(time.Minute + time.Second))
	resumes(false)
}

func TestFilesReplaced(t *testing.T) {
	kt := startReloader(t)
	kt.wants("first")
	testcert.SelfSigned(t, "second", time.Hour*24*365).Write(kt.file("c"), kt.file("k"))
	kt.wants("first") // The reload is not due yet.
	kt.now.Add(int64(reloadInterval))
	kt.wants("second")
	if !strings.Contains(kt.log.String(), "CN=second") {
		t.Errorf("log: %s", &kt.log)
	}
}

// Invalid files leave the old certificates in use and are logged once. Valid files are picked up afterwards.
func TestBrokenFiles(t *testing.T) {
	for name, spoil := range map[string]func(*reloaderTest){
		"another key": func(kt *reloaderTest) {
			testcert.SelfSigned(t, "second", time.Hour).Write(kt.file("c"), kt.file("other"))
		},
		"no key":       func(kt *reloaderTest) { _ = os.Remove(kt.file("k")) },
		"half a file":  func(kt *reloaderTest) { testenv.WriteFile(t, kt.file("c"), []byte("-----BEGIN CERT")) },
		"no authority": func(kt *reloaderTest) { testenv.WriteFile(t, kt.file("ca"), "") },
		"a directory":  func(kt *reloaderTest) { _ = os.Remove(kt.file("c")); _ = os.Mkdir(kt.file("c"), 0o700) },
		"key protected": func(kt *reloaderTest) {
			testenv.WriteFile(t, kt.file("k"), []byte("-----BEGIN ENCRYPTED PRIVATE KEY-----"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			kt := startReloader(t)
			spoil(kt)
			for range 3 {
				kt.now.Add(int64(reloadInterval))
				kt.wants("first")
			}
			if n := strings.Count(kt.log.String(), "INVALID"); n != 1 {
				t.Errorf("said %d times: %s", n, &kt.log)
			}
			if err := kt.k.Reload(); err == nil {
				t.Error("Reload took them")
			}
			_ = os.Remove(kt.file("c"))
			testcert.SelfSigned(t, "third", time.Hour).Write(kt.file("c"), kt.file("k"))
			testcert.SelfSigned(t, "ca", time.Hour).Write(kt.file("ca"), kt.file("ca.key"))
			kt.now.Add(int64(reloadInterval))
			kt.wants("third")
		})
	}
}

// Reload applies new settings immediately and rejects invalid ones.
func TestSettingsChange(t *testing.T) {
	kt := startReloader(t)
	good := kt.settings
	kt.settings.Protocols, kt.settings.NoTickets = "TLSv1.3", true
	testenv.Must(t, kt.k.Reload())
	if c := kt.k.Clients(); c.MinVersion != tls.VersionTLS13 || !c.SessionTicketsDisabled {
		t.Errorf("%+v", c)
	}
	kt.settings.CA, kt.settings.ClientAuth = "", tls.RequireAndVerifyClientCert
	if err := kt.k.Reload(); err == nil || !strings.Contains(err.Error(), "tls-auth-clients") {
		t.Error(err)
	}
	kt.settings = good
	testcert.SelfSigned(t, "ends soon", 10*time.Minute).Write(kt.file("c"), kt.file("k"))
	kt.settings.CA, kt.settings.CADir = "", kt.dir // The directory also holds keys and other files.
	testenv.Must(t, kt.k.Reload())
	if !strings.Contains(kt.log.String(), "expires soon") {
		t.Errorf("log: %s", &kt.log)
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	kt := startReloader(t)
	ca, cert := testenv.ReadText(t, kt.file("ca")), testenv.ReadText(t, kt.file("c"))
	for name, save := range map[string]func(string) string{
		"Notepad":            func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"PowerShell":         func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
		"no last line break": strings.TrimSpace,
		"a former block":     func(s string) string { return "# " + strings.ReplaceAll(ca, "\n", "\n# ") + "\n" + s },
	} {
		keys, err := Paths{
			Cert: testenv.WriteFile(t, kt.file("c2"), save(cert)),
			Key:  testenv.WriteFile(t, kt.file("k2"), save(testenv.ReadText(t, kt.file("k")))),
			CA:   testenv.WriteFile(t, kt.file("bundle"), save(ca+cert)),
		}.Load()
		if err != nil || len(keys.authorities) != 2 {
			t.Errorf("%s: %v, %v", name, keys, err)
		}
	}
}

func TestNoBlockIsSkippedInSilence(t *testing.T) {
	kt := startReloader(t)
	ca, cert := testenv.ReadText(t, kt.file("ca")), testenv.ReadText(t, kt.file("c"))
	for name, c := range map[string]struct{ bundle, want string }{
		"indented":         {ca + "  " + strings.ReplaceAll(cert, "\n", "\n  "), "damaged"},
		"joined in a line": {ca + strings.TrimSpace(ca) + cert, "damaged"},
		"an inner mark":    {ca + "\ufeff" + cert, "damaged"},
		"cut short":        {ca + cert[:100], "damaged"},
		"CR":               {strings.ReplaceAll("# ours\n"+ca, "\n", "\r"), "carriage return"},
	} {
		_, err := Paths{CA: testenv.WriteFile(t, kt.file("bundle"), c.bundle)}.Load()
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
