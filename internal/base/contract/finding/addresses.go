package finding

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Announcement is where a node tells clients to find it.
type Announcement struct {
	Node string
	Addr string
	// TLSPort is a second port at the host of Addr, or 0.
	TLSPort int
	Witness bool
}

// Check returns the finding for a node whose address would lead clients astray.
func (a Announcement) Check(others []Announcement) (_ Finding, found bool) {
	if f, shared := a.sharedAddress(others); shared {
		return f, true
	}
	// If all announce loopback addresses, their clients are on that machine, perhaps behind published ports.
	isRemote := func(other Announcement) bool { return !other.Witness && other.Addr != "" && !other.IsLoopback() }
	if a.Witness || !a.IsLoopback() || !slices.ContainsFunc(others, isRemote) {
		return Finding{}, false
	}
	text := fmt.Sprintf("unlike others, it announces the loopback address %s, so clients on other machines cannot "+
		"follow it: put its own address first in bind, or set replica-announce-ip", a.Addr)
	return Finding{Topic: Addresses, Text: text, Advisory: true}, true
}

// IsLoopback reports whether the address leads every client to its own machine.
func (a Announcement) IsLoopback() bool {
	return slices.ContainsFunc(a.endpoints(), func(e endpoint) bool {
		ip, _ := netip.ParseAddr(e.host)
		return ip.IsLoopback() || e.host == "localhost"
	})
}

// sharedAddress returns the finding for a node that announces an address which some of the others announce too.
// Witnesses may share one among themselves, because no client is sent there.
func (a Announcement) sharedAddress(others []Announcement) (_ Finding, found bool) {
	for _, own := range a.endpoints() {
		var sharers []string
		for _, other := range others {
			matters := other.Node != a.Node && !(a.Witness && other.Witness)
			if matters && slices.ContainsFunc(other.endpoints(), own.same) {
				sharers = append(sharers, other.Node)
			}
		}
		if len(sharers) > 0 {
			text := fmt.Sprintf("it shares the client address %s with %s, so clients and tools cannot tell them apart, "+
				"and may follow a dead node: give each node its own in bind, resp-advertise or the announce settings",
				net.JoinHostPort(own.host, strconv.Itoa(own.port)), strings.Join(sharers, ", "))
			return Finding{Topic: Addresses, Text: text, Advisory: true}, true
		}
	}
	return Finding{}, false
}

// endpoint has its host in one spelling.
type endpoint struct {
	host string
	port int
}

// endpoints resolves no names. Those of one IP address may well lead to different nodes, through a router that reads
// the server name of TLS.
func (a Announcement) endpoints() (all []endpoint) {
	host, portText, err := net.SplitHostPort(a.Addr)
	if err != nil {
		return nil
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	} else {
		host = strings.ToLower(strings.TrimSuffix(host, "."))
	}
	first, _ := strconv.Atoi(portText) // What is no number is no port, just like 0.
	for _, port := range []int{first, a.TLSPort} {
		if port != 0 {
			all = append(all, endpoint{host, port})
		}
	}
	return all
}

func (e endpoint) same(other endpoint) bool {
	return e.port == other.port && (e.host == other.host || standsFor(e.host, other.host) || standsFor(other.host, e.host))
}

// standsFor reports whether a client that is given the first host may reach the second. Two nodes can listen on the
// same port at 127.0.0.1 and at ::1, so those differ from each other.
func standsFor(host, ip string) bool {
	return host == "localhost" && (ip == "127.0.0.1" || ip == "::1")
}
