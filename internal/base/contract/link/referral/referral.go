// Package referral is the error with which a node refuses REDOUBT LINK at a client port, and from which a proxy learns
// where to go instead (docs/adr/0064). It has no state.
package referral

import "fmt"

// Prefix begins the error. Old releases say no more than this.
const Prefix = "ERR REDOUBT LINK works only at a standalone port"

const format = Prefix + "; this node of cluster %q has standalone-port %d and tls-standalone-port %d"

// Referral names the standalone ports of a node.
type Referral struct {
	// Cluster is as in link.Hello.
	Cluster string
	// Each port is 0 if the node lacks it.
	Port, TLSPort uint16
}

// String returns the error reply.
func (r Referral) String() string { return fmt.Sprintf(format, r.Cluster, r.Port, r.TLSPort) }

// Parse reads an error reply. It ignores what a later release may append.
func Parse(reply string) (r Referral, ok bool) {
	_, err := fmt.Sscanf(reply, format, &r.Cluster, &r.Port, &r.TLSPort)
	return r, err == nil
}
