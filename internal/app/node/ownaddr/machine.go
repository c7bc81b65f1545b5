package ownaddr

import (
	"net"
	"net/netip"
)

// anywhere is an address that is reserved for documentation, so only the default route leads there.
var anywhere = netip.MustParseAddr("192.0.2.1")

// OfMachine returns an address by which this machine differs from its clones, or "" if no other machine can reach a
// node with these words in bind. It returns last if the machine still has that address, so that a further interface
// changes nothing. It sends nothing.
func OfMachine(bind []string, last string) string {
	if ip, err := netip.ParseAddr(last); err == nil && IsLocal(ip) {
		return last
	}
	if ip, found := FirstRoutable(bind); found {
		return ip.String()
	}
	if !BindsAll(bind) {
		return ""
	}
	if ip, found := Source(anywhere); found {
		return ip.String()
	}
	all, _ := net.InterfaceAddrs() // The systemd unit forbids this, so it is only for machines without a default route.
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			return prefix.Addr().String()
		}
	}
	return ""
}
