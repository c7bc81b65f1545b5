// Package stats holds what a node counts of its clients' commands: the counters and histograms of INFO, the logs of
// SLOWLOG and COMMANDLOG, and the events of LATENCY. Nothing here is replicated, and all of it is bounded.
//
// Any goroutine may use these types, except Rate, which its owner guards. Recording a successful call of a command that
// was called before takes no lock. The package reads no clock and starts no goroutine.
package stats
