// Package app groups what stands above packages resp and cluster: the node that assembles them, the tools, the proxy,
// and the client by which all three reach a cluster.
package app
