// Package contract groups the types and formats on which parts of the program agree that must not import each other,
// such as the state machine, the server, the proxy and the tools.
package contract
