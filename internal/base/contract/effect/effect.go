// Package effect has the words in which the table of commands says what a command does beyond Redis's flags. The proxy
// decides by them whether it may send a command again, and the HTTP API whether a shared session may run it.
package effect

// Effect is what a command does to its node and its connection.
type Effect uint8

const (
	// Unstated is safe for a command that the server answers itself: it is never sent again, and refused over HTTP.
	// For a command of the state machine it means that the flags say everything.
	Unstated Effect = iota
	// Query changes nothing.
	Query
	// ConnectionQuery changes nothing either, but makes sense only on a connection of one's own.
	ConnectionQuery
	// Operation may change the node, or its answer holds for that node alone.
	Operation
	// OnClients acts on the node's other connections.
	OnClients
	// Arbitrary may change both the node and the connection.
	Arbitrary
	// Setting changes the connection in a way that the proxy knows how to restore.
	Setting
	// Label is a Setting that changes no later reply.
	Label
	// Wait changes nothing, but may block.
	Wait
	// Subscription begins or ends subscriptions.
	Subscription
	// OwnProtocol breaks the rule of one reply for each command.
	OwnProtocol
	// Multi begins a transaction, and Exec runs it.
	Multi
	Exec
	// Control acts on the transaction at once, and is never queued.
	Control
	// Quit closes the connection.
	Quit
)
