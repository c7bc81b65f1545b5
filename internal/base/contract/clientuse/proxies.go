package clientuse

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Connected is one proxy, as the status and the console list it.
type Connected struct {
	// Host is the address from which a node has seen it connect.
	Host string `json:"host"`
	TLS  bool   `json:"tls"`
	// About is zero if the proxy is of 1.1.0 or older, or if the proxy has no login. Several such proxies
	// on one host look like one.
	link.About
}

// Distinct returns the proxies to which the connections at any number of nodes belong.
func Distinct(connections []Proxy) (proxies []Connected) {
	seen := map[string]bool{} // has the processes that have introduced themselves, and the hosts of all others
	add := func(c Proxy, about link.About) {
		if key := cmp.Or(about.Process, c.Host); !seen[key] {
			seen[key] = true
			proxies = append(proxies, Connected{Host: c.Host, TLS: c.TLS, About: about})
		}
	}
	probingHosts := map[string]bool{}
	for _, c := range connections {
		if c.About != nil {
			add(c, *c.About)
			probingHosts[c.Host] = true
		}
	}
	for _, c := range connections {
		if !probingHosts[c.Host] {
			add(c, link.About{})
		}
	}
	slices.SortFunc(proxies, func(a, b Connected) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Listen, b.Listen), cmp.Compare(a.Process, b.Process))
	})
	return proxies
}
