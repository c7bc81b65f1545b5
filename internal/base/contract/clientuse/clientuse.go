// Package clientuse is what REDOUBT SHARDS CLIENTS says about the clients that take a node for a single server. The
// plans of add-shard and remove-shard show it (docs/adr/0079).
package clientuse

import (
	"bytes"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// RefusalSpan is how long a node reports a client that it has refused.
const RefusalSpan = time.Minute

// ToolLibrary is the lib-name of the connections on which our tools use keys. They follow shards by themselves.
const ToolLibrary = "redoubt-tools"

// CheckKeyPrefix begins the key of the test write of "redoubt cluster check", which is no application.
const CheckKeyPrefix = "redoubt:check:"

// IsCheck reports whether a command is that test write.
func IsCheck(args [][]byte) bool {
	return len(args) == 2 && bytes.HasPrefix(args[1], []byte(CheckKeyPrefix))
}

// Ports describes the clients of the standalone and HTTP ports by their hosts.
type Ports struct {
	// Standalone and HTTP have those that are connected, or have used keys since the counts began.
	Standalone []string `json:"standalone_hosts"`
	HTTP       []string `json:"http_hosts"`
	// Proxies has only those that are connected, as every running one is.
	Proxies []Proxy `json:"proxies"`
	// Unshardable has what applications do that a proxy refuses with shards, such as "MONITOR", with the hosts of their
	// proxies. A tool of 1.2.0 takes nil for the answer of an older node, so the map is never nil.
	Unshardable map[string][]string `json:"unshardable"`
	// Refused has the last one that was refused because there are shards, if that was within RefusalSpan.
	Refused []string `json:"refused_hosts,omitempty"`
}

// Proxy stands for all equal connections from one host.
type Proxy struct {
	Host   string `json:"host"`
	Routes bool   `json:"routes"`
	TLS    bool   `json:"tls"`
	// Seeds has the shards that the proxy's --nodes reach. Only some of its connections tell them.
	Seeds []string `json:"seeds,omitempty"`
	// SlowPipelines is set if it keeps the order of long pipelines whose keys are in many slots. Likewise only some
	// tell.
	SlowPipelines bool `json:"slow_pipelines,omitempty"`
	// About is set only for the connection on which a proxy probes the node, and points to the zero value if the proxy
	// does not introduce itself.
	About *link.About `json:"about,omitempty"`
}
