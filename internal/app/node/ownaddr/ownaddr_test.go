package ownaddr

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// testMachine has 10.0.0.2 and 2001:db8::2.
func testMachine() machine {
	names := map[string]string{
		"me": "10.0.0.2", "all": "10.0.0.1 10.0.0.2", "debian": "127.0.1.1", "one": "10.0.0.1", "three": "10.0.0.3",
		"late6": "10.0.0.2 2001:db8::22", "late4": "10.0.0.22 2001:db8::2", "stale": "10.0.0.99 10.0.0.2",
		"dual": "10.0.0.1 10.0.0.2 2001:db8::1 2001:db8::2", "debian6": "127.0.1.1 2001:db8::22",
	}
	return machine{
		has: func(ip netip.Addr) bool {
			return ip.IsLoopback() || ip.String() == "10.0.0.2" || ip.String() == "2001:db8::2"
		},
		lookUp: func(host string) (all []netip.Addr, err error) {
			if ip, err := netip.ParseAddr(host); err == nil {
				return []netip.Addr{ip}, nil
			}
			for text := range strings.FieldsSeq(names[host]) {
				all = append(all, netip.MustParseAddr(text))
			}
			if all == nil {
				err = errors.New("no such host")
			}
			return all, err
		},
	}
}

func TestFind(t *testing.T) {
	for join, want := range map[string]struct{ host, why string }{
		"10.0.0.1:1 10.0.0.2:1": {host: "10.0.0.2"},
		"10.0.0.2:1 10.0.0.2:2": {host: "10.0.0.2"},
		"gone:1 me:2":           {host: "me"},
		"all:1":                 {host: "10.0.0.2"},
		"[::1]:1 [::1]:3":       {host: "::1"},
		"":                      {why: "it needs join"},
		"10.0.0.1:1 gone:1":     {why: "no such host; add this node's address"},
		"10.0.0.2:7379":         {why: "neither its port"},
		"me:1 10.0.0.2:1":       {why: "several hosts"},
		"debian6:1 10.0.0.1:1":  {why: "/etc/hosts"},
		"debian:1 10.0.0.1:1":   {why: "/etc/hosts"},
	} {
		host, err := testMachine().find(strings.Fields(join), []string{"1", "2"}, evidence(0, "", ""))
		if host != want.host || (host == "" && !strings.Contains(err.Error(), want.why)) {
			t.Errorf("%q: %q, %v", join, host, err)
		}
	}
}

func TestFindOnThisMachine(t *testing.T) {
	if host, err := (Evidence{}).Find([]string{"127.0.0.1:1"}, []string{"1"}); host != "127.0.0.1" {
		t.Errorf("%q, %v", host, err)
	}
}

// evidence describes a node with a stored id, and a certificate for some hosts. Without hosts, the nodes use no TLS.
func evidence(founders int, id, hosts string) Evidence {
	return Evidence{
		Founders: founders,
		WasName:  func(name string) bool { return name == id },
		Refused:  func(host string) bool { return hosts != "" && !slices.Contains(strings.Fields(hosts), host) },
	}
}

func TestNameOrAddress(t *testing.T) {
	const ip = "10.0.0.2"
	for _, c := range []struct {
		about, join     string
		founders        int
		id, certificate string
		want            string
	}{
		{about: "IPv6 is late", join: "one late6", want: "late6"},
		{about: "IPv4 is late", join: "one late4", want: "late4"},
		{about: "a single node's IPv6 is late", join: "late6", founders: 1, want: "late6"},
		{about: "a founder has a stale record", join: "one stale three", founders: 3, want: "stale"},
		{about: "an added node has had the name", join: "one stale three", id: "stale", want: "stale"},
		{about: "an added node needs the name", join: "one stale three", certificate: "stale", want: "stale"},
		{about: "1.1.0 has stored the address", join: "one stale three", id: ip, certificate: "stale", want: "stale"},
		{about: "a single node needs the name", join: "stale", founders: 1, certificate: "stale", want: "stale"},
		{about: "a single node has lost bootstrap", join: "stale", id: "stale", certificate: "stale", want: "stale"},
		{about: "join was shortened", join: "one stale", founders: 3, id: "stale", certificate: "stale", want: "stale"},
		{about: "another node's name leads here too", join: "stale me three", founders: 3, want: "me"},

		{about: "a service", join: "all", founders: 3, want: ip},
		{about: "a service with both families", join: "dual", want: ip},
		{about: "a service lists only this node so far", join: "me", founders: 3, want: ip},
		{about: "a service lists only this node, in both families", join: "late6", founders: 3, want: ip},
		{about: "1.1.0 has stored a service's name", join: "all", founders: 3, id: "all", certificate: "all", want: ip},
		{about: "a service has grown from one node", join: "all", founders: 1, id: "all", want: ip},
		{about: "a node joins a service that its certificate has", join: "all", certificate: "all", want: ip},
		{about: "a name for each zone", join: "all three", founders: 4, certificate: "all", want: ip},
		{about: "a name for each zone, at a joining node", join: "all three", want: ip},
		{about: "the certificate allows both", join: "all three", certificate: "all " + ip, want: ip},
		{about: "two names overlap", join: "all one three", founders: 3, id: "all", certificate: "all", want: ip},
	} {
		join := strings.Fields(c.join)
		for i := range join {
			join[i] += ":1"
		}
		host, err := testMachine().find(join, []string{"1"}, evidence(c.founders, c.id, c.certificate))
		if host != c.want {
			t.Errorf("%s: the host is %q (%v), want %q", c.about, host, err, c.want)
		}
	}
}

func TestFilesOfInitKeepTheirNames(t *testing.T) {
	for _, join := range [][]string{{"stale:1"}, {"one:1", "stale:1", "three:1"}} {
		if host, err := testMachine().find(join, []string{"1"}, OfInit(join)); host != "stale" {
			t.Errorf("%q: %q, %v", join, host, err)
		}
	}
}
