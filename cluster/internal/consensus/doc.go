// Package consensus groups what a node adds to the Raft library: its elections, the log and its replication, and the
// proof of leadership. A part belongs here if it works on terms and entries, whatever those contain.
package consensus
