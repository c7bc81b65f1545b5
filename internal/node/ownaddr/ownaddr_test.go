package ownaddr

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	names := map[string]string{"me": "10.0.0.2", "all": "10.0.0.1 10.0.0.2", "debian": "127.0.1.1"}
	m := machine{
		has: func(ip netip.Addr) bool { return ip.IsLoopback() || ip.String() == "10.0.0.2" },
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
		"debian:1 10.0.0.1:1":   {why: "/etc/hosts"},
	} {
		host, err := m.find(strings.Fields(join), []string{"1", "2"})
		if host != want.host || (host == "" && !strings.Contains(err.Error(), want.why)) {
			t.Errorf("%q: %q, %v", join, host, err)
		}
	}
}

func TestFindOnThisMachine(t *testing.T) {
	if host, err := Find([]string{"127.0.0.1:1"}, []string{"1"}); host != "127.0.0.1" {
		t.Errorf("%q, %v", host, err)
	}
}
