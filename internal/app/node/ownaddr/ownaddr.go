// Package ownaddr finds a node's own address in the list of all nodes, so that they can share one configuration file.
// Unless exactly one host of the list is this machine, it says what it has found. Evidence decides whether a name is
// the node's alone. The package also tells which addresses the setting bind stands for.
package ownaddr

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const lookupTimeout = 10 * time.Second

// machine is what the search needs of the operating system.
type machine struct {
	lookUp func(host string) ([]netip.Addr, error)
	has    func(netip.Addr) bool
}

// Find returns this machine's host among those addresses of join that have one of the ports. That is the host as it is
// written, or this machine's IP address if the host is a name that may stand for several nodes.
func (e Evidence) Find(join, ports []string) (string, error) {
	return machine{lookUp, IsLocal}.find(join, ports, e)
}

// entry is an address of join. The IP addresses of its host are divided into this machine's and all others.
type entry struct {
	host, port     string
	local, foreign []netip.Addr
	err            error // of the lookup
}

func (m machine) resolve(join []string) []entry {
	entries := make([]entry, len(join))
	for i, addr := range join {
		e := &entries[i]
		e.host, e.port, _ = net.SplitHostPort(addr) // The setting has been validated.
		var all []netip.Addr
		all, e.err = m.lookUp(e.host)
		for _, ip := range all {
			if m.has(ip) {
				e.local = append(e.local, ip.Unmap())
			} else {
				e.foreign = append(e.foreign, ip.Unmap())
			}
		}
	}
	return entries
}

func (m machine) find(join, ports []string, evidence Evidence) (string, error) {
	if len(join) == 0 {
		return "", errors.New("it needs join, with the client addresses of all nodes, this one included")
	}
	var matches []entry
	var notes []string
	hasRemote := false
	entries := m.resolve(join)
	for i, e := range entries {
		switch {
		case e.err != nil: // The name of a dead machine may be gone.
			notes = append(notes, e.err.Error())
		case len(e.local) == 0:
			hasRemote = true
		case !slices.Contains(ports, e.port):
			notes = append(notes, join[i]+" is on this machine, but has neither its port nor its tls-port")
		default:
			matches = append(matches, e)
		}
	}
	// Another node's name may have a stale record for this machine, so a host that leads only here comes first. A
	// loopback address is no such sign, because every machine has one.
	leadsElsewhere := func(e entry) bool { return len(e.foreign) > 0 }
	if slices.ContainsFunc(matches, func(e entry) bool { return !leadsElsewhere(e) && !e.local[0].IsLoopback() }) {
		matches = slices.DeleteFunc(matches, leadsElsewhere)
	}
	var own []string
	var loopback string // a host that other machines could not reach
	for _, e := range matches {
		if !evidence.isOneNode(e, entries) {
			own = append(own, e.local[0].String())
			continue
		}
		own = append(own, e.host)
		if slices.ContainsFunc(e.local, netip.Addr.IsLoopback) {
			loopback = e.host
		}
	}
	slices.Sort(own)
	switch own = slices.Compact(own); {
	case len(own) == 0:
		notes = append(notes, "add this node's address to join, or write the address in place of auto")
		return "", fmt.Errorf("no address of join (%s) is this node's: %s", strings.Join(join, " "), strings.Join(notes, "; "))
	case len(own) > 1:
		return "", fmt.Errorf("several hosts of join are this machine (%s): write one in place of auto", strings.Join(own, ", "))
	case loopback != "" && hasRemote:
		return "", fmt.Errorf("%s is a loopback address here, which the other nodes cannot reach: correct /etc/hosts, or "+
			"give join this machine's IP address", loopback)
	}
	return own[0], nil
}

func lookUp(host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

// IsLocal reports whether an address is this machine's. It connects a UDP socket from the address to itself, which
// sends nothing. Listing the interfaces needs netlink, which the systemd unit forbids, and binding alone succeeds for
// every address under ip_nonlocal_bind.
func IsLocal(ip netip.Addr) bool {
	at := func(port uint16) *net.UDPAddr { return net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, port)) }
	c, err := net.DialUDP("udp", at(0), at(1))
	if err != nil {
		return false
	}
	_ = c.Close()
	return !ip.Unmap().IsUnspecified()
}

// Source returns the address from which this machine would connect to another. Like IsLocal, it sends nothing.
func Source(to netip.Addr) (from netip.Addr, found bool) {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 1)))
	if err != nil {
		return from, false
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), true
}
