// Package replication groups what concerns other servers: roles, failovers, the clients of other members and imports.
package replication
