package clusterclient

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// authServer is a network whose every address answers AUTH.
type authServer struct {
	network.Network
	password string
	logins   *atomic.Int32
}

func (s authServer) Dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		for c := respclient.NewConn(far); ; {
			command, err := c.Receive()
			if err != nil {
				return
			}
			s.logins.Add(1)
			if command.Elems[1].Str == s.password {
				fmt.Fprint(far, "+OK\r\n")
			} else {
				fmt.Fprint(far, "-WRONGPASS invalid\r\n")
			}
		}
	}()
	return near, nil
}

// passwordIn returns what a tool reads from a file with the given content.
func passwordIn(t *testing.T, content, keepNewline string) (string, error) {
	t.Setenv(PasswordEnv, "")
	t.Setenv(PasswordEnv+FileSuffix, testenv.WriteFile(t, filepath.Join(t.TempDir(), "password"), content))
	t.Setenv(PasswordEnv+KeepNewlineSuffix, keepNewline)
	return Password("", PasswordEnv)
}

func TestPasswordsAsPeopleSaveThem(t *testing.T) {
	for _, c := range []struct{ file, password, withNewline string }{
		{"pw", "pw", "pw"},
		{"pw\n", "pw", "pw\n"},
		{"pw\r", "pw", "pw\n"},
		{" pw \n\n", " pw ", " pw \n\n"},
		{"\ufeffp\xe9\r\n", "p\xe9", "p\xe9\r\n"},
		{"\xff\xfep\x00w\x00\r\x00\n\x00", "pw", "pw\r\n"},
	} {
		for keep, want := range map[string]string{"": c.password, "no": c.password, "yes": c.withNewline} {
			if got, err := passwordIn(t, c.file, keep); err != nil || got != want {
				t.Errorf("%q, keeping %q: got %q, %v, want %q", c.file, keep, got, err, want)
			}
		}
	}
	if _, err := passwordIn(t, "pw", "true"); err == nil {
		t.Error("a value other than yes and no is accepted")
	}
}

func TestWrongFileCausesOneFailedLogin(t *testing.T) {
	password, err := passwordIn(t, "\ufeff wrong \r\n", "")
	testenv.Must(t, err)
	server := authServer{password: "pw", logins: new(atomic.Int32)}
	_, err = Dial(t.Context(), "a:1", Options{Network: server, Password: password})
	if logins := server.logins.Load(); !as[LoginError](err) || logins != 1 {
		t.Errorf("%d logins, %v", logins, err)
	}
}

func TestRefusedLoginNamesASlip(t *testing.T) {
	for file, want := range map[string]string{
		"other": "WRONGPASS", "# ours\npw": "several lines", "pw # ours": "comment", "pw\n": "a line break",
	} {
		server := authServer{password: "pw", logins: new(atomic.Int32)}
		_, err := Dial(t.Context(), "a:1", Options{Network: server, Password: file})
		if !as[LoginError](err) {
			t.Fatalf("%q: %v", file, err)
		}
		testenv.Contains(t, err.Error(), want)
	}
}
