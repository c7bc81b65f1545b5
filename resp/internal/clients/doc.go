// Package clients groups the ways by which a client is connected, and what the server remembers about it.
package clients
