package keptsettings

// ViewName is the name under which CONFIG GET returns a View as JSON. It is no setting, so no pattern matches it.
const ViewName = "cluster-settings"

// View is what a node tells tools.
type View struct {
	// State is nil if the cluster is below level 19, and has not chosen to keep its settings.
	State *State `json:"state,omitempty"`
	// Own has the values that the node uses where the cluster keeps none, and Next those that it would use after a restart
	// with the same configuration.
	Own  Values `json:"own"`
	Next Values `json:"next"`
	// PortEvents is the value of notify-keyspace-events that a client of the standalone port has set, or nil.
	PortEvents *string `json:"port_events,omitempty"`
	// Waiting describes the edits that wait.
	Waiting []string `json:"waiting,omitempty"`
	// Behind is set if the node may lack a change that was acknowledged.
	Behind bool `json:"behind,omitempty"`
}
