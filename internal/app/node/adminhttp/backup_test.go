package adminhttp_test

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A logged-in user gets a path that serves the complete file exactly once.
func TestConsoleBackup(t *testing.T) {
	p := start(t, "requirepass secret")
	token := p.login("secret")
	withToken := func(r *http.Request) { asJSON(r); r.Header.Set("Authorization", "Bearer "+token) }
	p.post("/api/backup", "{}", asJSON, 401)
	p.post("/api/backup", "{}", withPassword("secret"), 401)
	path := p.beginBackup(withToken)
	status, file := p.ask("GET", path, "", nil)
	if status != 200 {
		t.Fatalf("%d %q", status, file)
	}
	if err := backup.Check(bytes.NewReader([]byte(file)), int64(len(file)), nil); err != nil {
		t.Error(err)
	}
	p.expect(path, nil, 404, "downloaded")
	for range 16 {
		p.beginBackup(withToken)
	}
	if body := p.post("/api/backup", "{}", withToken, 502); !strings.Contains(body, "too many") {
		t.Error(body)
	}
}

func (p *port) beginBackup(withToken func(*http.Request)) (path string) {
	p.t.Helper()
	status, body := p.ask("POST", "/api/backup", "{}", withToken)
	var out struct{ Path string }
	if err := json.Unmarshal([]byte(body), &out); err != nil || status != 200 || out.Path == "" {
		p.t.Fatalf("%d %q", status, body)
	}
	return "/" + out.Path
}

// A truncated download must not look complete to the browser.
func TestBackupCutOff(t *testing.T) {
	p := start(t)
	token := p.login("")
	var last net.Conn
	connect := p.connect
	writer, err := connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testenv.Must(t, err)
	defer writer.Close()
	large := make([]byte, 1<<20) // A small backup would have left the node whole before the cut.
	rand.Read(large)
	_, err = respclient.Check(respclient.NewConn(writer).Do("SET", "large", string(large)))
	testenv.Must(t, err)
	p.connect = func(client net.Addr) (nc net.Conn, err error) {
		last, err = connect(client)
		return last, err
	}
	path := p.beginBackup(func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) })
	_ = last.Close()
	a, err := http.Get(p.at + path)
	if err != nil {
		return // cut off before anything was sent
	}
	defer a.Body.Close()
	if b, err := io.ReadAll(a.Body); err == nil {
		t.Errorf("%d bytes came as if they were all", len(b))
	}
}
