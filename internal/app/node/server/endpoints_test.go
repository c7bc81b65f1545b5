package server

import "testing"

func TestHTTPHost(t *testing.T) {
	for _, c := range []struct{ httpBind, bind, announced, want string }{
		{"127.0.0.1", "127.0.0.1", "127.0.0.1", "127.0.0.1"},
		{"127.0.0.1", "10.0.0.1", "10.0.0.1", ""},
		{"*", "*", "db1.example", "db1.example"},
		{"10.0.0.1", "10.0.0.1", "db1.example", "db1.example"},
		{"10.9.0.1", "10.0.0.1", "10.0.0.1", "10.9.0.1"},
	} {
		if got := httpHost(c.httpBind, []string{c.bind}, c.announced); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
