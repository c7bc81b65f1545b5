package ownaddr

import (
	"net/netip"
	"slices"
)

// Evidence helps to tell a node's own name from a name for several nodes. The name server cannot tell: if db1 has an
// address that this machine lacks, that may be an address that arrives later, a stale record, or another node behind a
// round-robin name. Nor does a call at that address tell, because the other nodes may be down.
//
// The functions are called only for a name with such an address, so they may read files.
type Evidence struct {
	// Founders is the number of nodes that begin the cluster, or 0 if the settings do not say.
	Founders int
	// WasName reports whether the node has taken a name as its id at an earlier start.
	WasName func(name string) bool
	// Refused reports whether the other nodes would refuse the node's certificate at a host.
	Refused func(host string) bool
}

// OfInit returns the evidence for the files of "redoubt init", whose join has each node once, under the host that its
// certificate is for.
func OfInit(join []string) Evidence {
	return Evidence{
		Founders: len(join),
		WasName:  func(string) bool { return false },
		Refused: func(host string) bool {
			_, err := netip.ParseAddr(host)
			return err == nil
		},
	}
}

// isOneNode reports whether the host of own, which has an address of this machine, stands for no other machine. In
// doubt it says no: an IP address works wherever no certificate is in the way, but nodes that share a name would also
// share an id.
func (e Evidence) isOneNode(own entry, join []entry) bool {
	others := slices.DeleteFunc(slices.Clone(join), func(other entry) bool { return other.host == own.host })
	overlaps := func(other entry) bool {
		return slices.ContainsFunc(other.foreign, func(ip netip.Addr) bool { return slices.Contains(own.foreign, ip) })
	}
	needsName := func() bool { return e.Refused(own.local[0].String()) && !e.Refused(own.host) }
	switch {
	case len(others) == 0 && len(join) < e.Founders: // A headless service may not list the other nodes yet.
		return false
	case len(own.foreign) == 0:
		return true
	case slices.ContainsFunc(others, overlaps):
		return false
	case own.lacksOnlyOtherFamily():
		return true
	case len(others) == 0: // The name of a single node, or of a service that has begun with one node and has grown.
		return needsName() && (e.Founders == 1 || e.WasName(own.host))
	case len(join) < e.Founders: // Some names stand for several nodes, or join was shortened after a removal.
		return needsName() && e.WasName(own.host)
	}
	return len(join) == e.Founders || e.WasName(own.host) || needsName()
}

// lacksOnlyOtherFamily reports whether the host has one IPv4 and one IPv6 address, of which this machine has one.
func (e entry) lacksOnlyOtherFamily() bool {
	return len(e.local) == 1 && len(e.foreign) == 1 && e.local[0].Is4() != e.foreign[0].Is4()
}
