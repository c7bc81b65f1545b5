// Package clients tests what clients see of a cluster, also while its leader changes: how they find the leader,
// forwarded writes, blocking commands, Pub/Sub, tracking, the standalone port and the HTTP API. Programs that use other
// libraries than go-redis belong in clienttest.
package clients
