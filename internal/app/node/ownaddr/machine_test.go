package ownaddr

import (
	"net/netip"
	"testing"
)

func TestOfMachine(t *testing.T) {
	const foreign = "198.51.100.7"
	for _, c := range []struct {
		bind       []string
		last, want string
	}{
		{[]string{"127.0.0.1"}, "", ""},
		{[]string{"127.0.0.1", "198.51.100.8"}, foreign, "198.51.100.8"},
		{[]string{"0.0.0.0"}, "127.0.0.1", "127.0.0.1"},
	} {
		if got := OfMachine(c.bind, c.last); got != c.want {
			t.Errorf("with bind %v, after %q, the machine has %q, want %q", c.bind, c.last, got, c.want)
		}
	}
	// A machine without a network has no such address.
	if got := OfMachine([]string{"0.0.0.0"}, foreign); got != "" && !IsLocal(netip.MustParseAddr(got)) {
		t.Errorf("a clone that binds all addresses takes %s for its own", got)
	}
}
