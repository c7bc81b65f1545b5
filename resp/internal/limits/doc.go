// Package limits groups what shares a node's memory, cores and log among its clients.
package limits
