// Package adminhttp serves a node's HTTP port: health checks, metrics, profiles and the console. The server command
// opens one Server, which calls the functions in Options concurrently from its handlers.
//
// The package has no access control of its own. A request that needs authorization runs over an in-process connection
// to the node's RESP server, with the client's credentials and address (docs/adr/0027).
package adminhttp
