package workload

import (
	"maps"
	"testing"
)

func TestClientsAreSpreadOverTheProxies(t *testing.T) {
	o := Options{Standalone: func(addr string) string { return addr }}
	for _, addr := range []string{"a", "b", "c"} {
		o.Proxies = append(o.Proxies, func() string { return addr })
	}
	for o.Seed = range uint64(standaloneEvery) {
		entries := map[string]int{}
		for id := range mixedClients + 4 {
			if c := newClient(t.Context(), newRun("append", o), id); c.usesProxy() {
				entries[c.proxy()]++
			} else if c.usesStandalonePort() {
				entries["standalone"]++
			}
		}
		if want := map[string]int{"a": 2, "b": 2, "c": 2, "standalone": 2}; !maps.Equal(entries, want) {
			t.Errorf("seed %d: %v", o.Seed, entries)
		}
	}
}
