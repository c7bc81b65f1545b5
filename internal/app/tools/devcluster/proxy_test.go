package devcluster

import (
	"slices"
	"strings"
	"testing"
)

func TestProxyPort(t *testing.T) {
	for _, c := range []struct {
		name          string
		port, shards  int
		given         []string
		hasProxy      bool
		expectedError string
	}{
		{name: "the default yields to the nodes", port: 11601, shards: 1, hasProxy: true},
		{name: "given with other ports", port: 11700, shards: 1, given: []string{"port", "proxy-port"}, hasProxy: true},
		{name: "other ports", port: 11700, shards: 1, given: []string{"port"}},
		{name: "no standalone ports", port: 11700, shards: 1, given: []string{"standalone-port"}},
		{name: "shards", port: 11700, shards: 2, hasProxy: true},
		{name: "given with shards", port: 11700, shards: 2, given: []string{"proxy-port"}, hasProxy: true},
		{name: "given a node's port", port: 11601, shards: 1, given: []string{"proxy-port"}, expectedError: "port of a node"},
	} {
		o := Options{Port: 11600, RaftPort: 11603, Nodes: 3, Shards: c.shards, ProxyPort: c.port}
		err := o.resolveProxy(func(flag string) bool { return slices.Contains(c.given, flag) })
		switch {
		case err != nil || c.expectedError != "":
			if err == nil || c.expectedError == "" || !strings.Contains(err.Error(), c.expectedError) {
				t.Errorf("%s: %v", c.name, err)
			}
		case (o.ProxyPort != 0) != c.hasProxy, (o.StandalonePort != 0) != c.hasProxy, o.nodesUse(o.ProxyPort, 1):
			t.Errorf("%s: %+v", c.name, o)
		}
	}
}
