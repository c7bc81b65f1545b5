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
	// Health is the topic of a Refusal. The leader reports it, but it is a problem of the whole cluster.
	Health = "health"

	Settings     = "settings"
	Bootstrap    = "bootstrap"
	Connections  = "connections"
	Certificates = "certificates"
	Archive      = "archive"
	Memory       = "memory"
	Addresses    = "addresses"
	Clocks       = "clocks"
)

// Topics lists them.
var Topics = []string{Health, Settings, Bootstrap, Connections, Certificates, Archive, Memory, Addresses, Clocks}

// LogTimePage says what to do about a log time that is far ahead.
const LogTimePage = "docs/operate/DISASTER.md#log-time-is-far-ahead"

// BootstrapWarning follows the name of a node that would bootstrap without its data. It is no Finding, and fails no
// check.
const BootstrapWarning = "it begins an empty cluster if it starts without its data while no other node reaches it; " +
	"give it join with the other nodes' addresses, and neither bootstrap nor bootstrap-expect 1, and restart it"

// NoBootstrap follows the advice to empty the data directory of a node that is to join a cluster. Nobody calls a node
// that was removed, so only its settings keep it from beginning a cluster of its own.
const NoBootstrap = "give it a join that names a member, and no bootstrap or bootstrap-expect, so that it does not begin a second cluster"

// Refusal returns the text for a leader that answers ordinary writes with an error code.
func Refusal(code, why string) string { return "writes are refused with " + code + ": " + why }
