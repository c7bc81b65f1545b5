package clusterclient

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// authServer is a network whose every address answers AUTH.
type authServer struct {
	network.Network
	password string
}

func (s authServer) Dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		for c := respclient.NewConn(far); ; {
			command, err := c.Receive()
			if err != nil {
				return
			}
			if command.Elems[1].Str == s.password {
				fmt.Fprint(far, "+OK\r\n")
			} else {
				fmt.Fprint(far, "-WRONGPASS invalid\r\n")
			}
		}
	}()
	return near, nil
}

func TestPasswordsAsPeopleSaveThem(t *testing.T) {
	for password, files := range map[string][]string{
		"pw":          {"pw", "pw\n", "pw\r\n", "pw\r", "pw\n\n", "pw \r\n", "\ufeffpw", "\xff\xfep\x00w\x00\r\x00\n\x00"},
		"pw\n":        {"pw\n", "\ufeffpw\n"},
		" pw ":        {" pw ", " pw \n"},
		"\xfe\xff\r.": {"\xfe\xff\r.", "\xfe\xff\r.\n"},
	} {
		for _, file := range files {
			o := Options{Network: authServer{password: password}, Password: file}
			c, err := Dial(t.Context(), "a:1", o)
			if err != nil {
				t.Fatalf("%q for %q: %v", file, password, err)
			}
			_ = c.Close()
			if got := o.AcceptedPassword(t.Context(), "a:1"); got != password {
				t.Errorf("%q is passed on as %q, want %q", file, got, password)
			}
		}
	}
}

func TestRefusedLoginNamesASlip(t *testing.T) {
	for file, want := range map[string]string{"other\n": "WRONGPASS", "# ours\npw\n": "several lines", "pw # ours": "comment"} {
		_, err := Dial(t.Context(), "a:1", Options{Network: authServer{password: "pw"}, Password: file})
		if !as[LoginError](err) {
			t.Fatalf("%q: %v", file, err)
		}
		testenv.Contains(t, err.Error(), want)
	}
}
