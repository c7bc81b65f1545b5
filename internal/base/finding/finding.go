// Package finding is the vocabulary for what is amiss with a node although the cluster works today (docs/adr/0068). A
// finding appears among the node's problems in the status, and fails "redoubt cluster check --strict". It never costs a
// vote, an election or readiness.
package finding

// Finding is one thing to mend on one node.
type Finding struct {
	// Topic is the name of the item of the production checklist that lists it.
	Topic string `json:"topic"`
	// Text follows the node's name, and says what to do.
	Text string `json:"text"`
	// Advisory is set if the node would lead no worse for it. A transfer avoids nodes with other findings.
	Advisory bool `json:"advisory,omitempty"`
}

// The topics.
const (
	Settings     = "settings"
	Bootstrap    = "bootstrap"
	Connections  = "connections"
	Certificates = "certificates"
	Archive      = "archive"
	Memory       = "memory"
)

// Topics lists them.
var Topics = []string{Settings, Bootstrap, Connections, Certificates, Archive, Memory}
