// Package integration is the map of the tests of whole servers: real processes, real sockets, and redis-server 7.0 as
// the oracle. It has no code. A test belongs in the package of its topic:
//
//	backup       backups, archives, restores and reverts, and the files of earlier releases
//	clients      what clients see of a cluster, also while its leader changes
//	compat       replies, dumps and replication, compared with real servers
//	feeds        feeds of changes and their consumers
//	manual       the manual's commands as written, the console in a browser, and upgrades of the real packages
//	members      forming a cluster, failovers, changes of members and upgrades
//	migration    imports from Redis, cutovers and their proof
//	pipelines    commands that arrive together, as on a connection that many callers share
//	security     users, TLS, the audit trail and hostile clients
//	shards       changes of shards, and commands that span them
//	storage      damaged files, full disks and limits of memory
//
// These have a harness or a program of their own:
//
//	apps         job queues and other applications through faults
//	bench        benchmarks
//	budget       what everyday operations may cost
//	chaos        random faults of processes, networks and disks
//	clienttest   client libraries of several languages
//	conformance  Redis's own test suite
//	kubernetes   the chart on a real control plane
//	proxy        the proxy
//
// Package testcluster starts the clusters. A helper that several topics need belongs in a package below internal.
//
// Each test starts its own processes on free loopback ports, keeps their data in a temporary directory, and stops them
// before it returns. Each package builds the binary under test once, unless REDOUBT_BIN names it, and redis-server must
// be in PATH.
//
// With -short all tests run in parallel at reduced sizes, skip their slow variants and enforce no latency limits.
package integration
