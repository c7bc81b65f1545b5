package link

// AboutBytesMax limits the argument of REDOUBT LINK ABOUT.
const AboutBytesMax = 4 << 10

// About is the argument of REDOUBT LINK ABOUT, in JSON, with which a proxy introduces itself to operators
// (docs/adr/0092). A node cannot check it, and never acts on it. The zero value claims nothing.
type About struct {
	// Process is a random id, by which the connections of one proxy are told from those of its neighbours.
	Process  string `json:"process,omitempty"`
	Version  string `json:"version,omitempty"`
	Hostname string `json:"hostname,omitempty"`
	// Listen is the proxy's first address for applications.
	Listen string `json:"listen,omitempty"`
	// Remembers is set if the proxy keeps the members for its next start.
	Remembers bool `json:"remembers,omitempty"`
	// Order is the scope in which the proxy keeps the order of commands: "connection" or "slot". Release 1.2.0 omits it.
	Order string `json:"order,omitempty"`
	// Nodes says where the proxy's --nodes lead.
	Nodes Reach `json:"nodes,omitzero"`
}

// Reach says where a list of addresses leads.
type Reach struct {
	// Cluster is the id of the cluster or shard that the rest is about. It is empty if nothing is known.
	Cluster string `json:"cluster,omitempty"`
	// Named has the ids of the nodes that the list leads to. Some may have been removed.
	Named []string `json:"named,omitempty"`
	// Silent is set if nobody answers at an address, which may therefore be that of a member that is down.
	Silent bool `json:"silent,omitempty"`
	// Unsure is set if the list may lead to further members, as a load balancer does, or to another shard.
	Unsure bool `json:"unsure,omitempty"`
}
