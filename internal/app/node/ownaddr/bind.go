package ownaddr

import (
	"net/netip"
	"slices"
	"strings"
)

// Binds reports whether a node with these words in bind takes connections at an address of its machine.
func Binds(bind []string, ip netip.Addr) bool {
	ip = ip.Unmap()
	if len(bind) == 0 {
		return IsLocal(ip)
	}
	for _, word := range bind {
		switch host := strings.TrimPrefix(word, "-"); host {
		case "*", "::", "::*":
			if IsLocal(ip) {
				return true
			}
		case "0.0.0.0":
			if ip.Is4() && IsLocal(ip) {
				return true
			}
		default:
			if slices.Contains(Addrs(host), ip) {
				return true
			}
		}
	}
	return false
}

// BindsAll reports whether bind has a wildcard, so that it covers addresses which the machine gets later.
func BindsAll(bind []string) bool {
	return len(bind) == 0 || slices.ContainsFunc(bind, func(word string) bool {
		return slices.Contains([]string{"*", "::", "::*", "0.0.0.0"}, strings.TrimPrefix(word, "-"))
	})
}

// BindsOnlyLoopback reports whether no other machine can reach a node with these words in bind.
func BindsOnlyLoopback(bind []string) bool {
	isOpen := func(word string) bool { return !IsLoopback(strings.TrimPrefix(word, "-")) }
	return len(bind) > 0 && !slices.ContainsFunc(bind, isOpen)
}

// FirstRoutable returns the first address that bind names and that other machines may reach.
func FirstRoutable(bind []string) (netip.Addr, bool) {
	for _, word := range bind {
		if strings.HasSuffix(word, "*") {
			continue
		}
		for _, ip := range Addrs(strings.TrimPrefix(word, "-")) {
			if ip.IsGlobalUnicast() {
				return ip, true
			}
		}
	}
	return netip.Addr{}, false
}

// Addrs returns the addresses of a host, which is an address itself or a name. It returns none if the lookup fails.
func Addrs(host string) []netip.Addr {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip.Unmap()}
	}
	all, _ := lookUp(host)
	for i, ip := range all {
		all[i] = ip.Unmap()
	}
	return all
}

// IsLoopback reports whether a host is written as one that only its own machine reaches.
func IsLoopback(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return ip.IsLoopback() || strings.EqualFold(host, "localhost")
}
