package config

import (
	"maps"
	"strings"
	"testing"
)

func TestShared(t *testing.T) {
	shared := func(file string) (plain, secret map[string]string) {
		c := New()
		if _, err := c.ParseReader("test", strings.NewReader(file)); err != nil {
			t.Fatal(err)
		}
		return c.Shared()
	}
	a, secret := shared("archive-retention 7d\nmaxmemory 1kb\narchive-recipient age1b age1a\nport 1\nrequirepass hush")
	b, _ := shared("archive-retention 168h\nmaxmemory 1024\narchive-recipient age1a,age1b\nport 2")
	if !maps.Equal(a, b) || secret["requirepass"] != "hush" {
		t.Errorf("%v\n%v\n%v", a, b, secret)
	}
	if c, _ := shared("standalone-port 3"); c["standalone-port"] == a["standalone-port"] {
		t.Error("an open port equals a closed one")
	}
}
