//go:build linux

// Command bench compares a Redoubt cluster with Redis and etcd on one Linux machine, and prints a Markdown table.
//
//	go run ./integration/bench                    workloads: rate, latency and CPU time a command; about 15 minutes
//	go run ./integration/bench -quick             fewer and shorter measurements: about 3 minutes
//	go run ./integration/bench -run 'SET|Lua'     only the workloads whose names match
//	go run ./integration/bench -mode failover     another thing to measure; -h lists them
//	go run ./integration/bench -o bench.md        writes the table into a file too
//
// It runs three Redoubt nodes, a single redis-server, a Redis primary with two replicas and, if it is installed, three
// members of etcd. All listen on loopback, keep their data below -dir, which must be a real disk, and sync every write
// before they reply. The systems take turns under load for several rounds. A row shows the median of the rounds, and
// its ratio is Redoubt's result divided by that system's.
//
// The mode "distance" measures latency with nodes that are 0, 1 and 5 ms apart. Run it for every change to batching,
// reads or heartbeats.
//
// The mode "regions" measures the pause in writes while leadership moves between nodes that are 80 ms apart and use TLS
// (regions.go). Run it for every change to elections or to the connections between nodes.
//
// The mode "archive" compares SET with and without an archive, whose S3 server runs in this program, and measures the
// rate of a replay, the requests of an idle cluster, and what the archive lacks after all nodes are destroyed.
// The mode "restore" writes each of -keys six times, and measures the time and peak memory of "redoubt restore
// --archive" into a new cluster. Several numbers of keys show how these grow. The mode "undo" measures the same for the
// undo of a FLUSHALL, and for the revert of a window that has changed each of -keys.
//
// The mode "feed" compares SET with and without a change feed, and measures the delay of its blocked readers, and the
// latency of writes during its scan of -keys (feed.go).
//
// The mode "http" compares SET and GET over the HTTP API with the same pipelines over RESP, both at the leader.
//
// The mode "sites" compares SET with and without a standby that is 40 ms away, and measures its lag, and the pause of
// writes while "cluster switch-zone" moves the cluster between two such sites.
//
// The mode "pauses" measures the latency of SET at a fixed pace during snapshots, a backup, KEYS * and other events,
// beside a Valkey with two replicas (pauses.go). -plot draws it over time. The modes "snapshot" and "long-read" are
// parts of it.
//
// The mode "data-sets" fills the servers with strings, sessions, hashes under a TTL, a queue's jobs, or a cache of
// pages under eviction (datasets.go). At a fixed pace of writes it measures latency and memory with no event and during
// each, and the time from a crash of all servers to the next write. It compares with an almost empty cluster, with a
// Valkey with two replicas, and with the program of -baseline. All of it takes hours and 20 GiB; -data, -keys,
// -run and -rounds narrow it.
//
// The mode "as-deployed" compares with a Valkey and its replicas, with TLS for clients and between nodes (deployed.go).
// The mode "proxy" adds a proxy on Redoubt's side.
// The mode "routing" compares the proxy with a cluster client at three shards, or with the proxy of -baseline at one.
//
// The mode "jobs" measures the jobs a second of BullMQ and Sidekiq through the proxy, beside a Valkey with replicas.
// The mode "network" measures a lone GET through the proxy and at a Valkey, when the application and the nodes are each
// 20 ms apart. Both run in the module's root after "make bench-deps".
//
// The mode "one-connection" measures the calls a second of 100 callers (-pipelines) that share a connection of ioredis
// and mix kinds of commands, beside a Valkey with replicas. The mode "work-over-a-network" measures the times of lone
// commands, pipelines, a shared connection and BullMQ, beside one Valkey, when the application and the nodes are each
// 20 ms apart (-round-trip). Both measure at the leader and through the proxy, and run in the module's root after
// "make bench-deps". Their loads are in the folder node.
//
// The mode "valkey" compares with one Valkey, and with a Valkey whose two replicas it does not wait for: scripts,
// PUBLISH and other commands from redis-benchmark, and jobs of BullMQ and Sidekiq (valkey.go). It runs in the module's
// root after "make bench-deps", and takes about three minutes with -quick.
//
// The mode "cost-by-command" compares the leader's CPU time with that of a Valkey with two replicas, for about a
// hundred everyday commands and patterns (internal/cmdload/rows.txt). It ends with the median ratio and the rows above
// 2.0, and fails at an error reply. It runs in the module's root after "make bench-deps", and takes about three minutes
// unless -run picks some rows.
//
// The mode "zones" counts the round trips of lone commands through a proxy that is beside a follower, when the zones
// are 60 ms and 1 ms apart. It compares with a Valkey whose primary is in another zone, with and without WAIT 1.
// The mode "features" compares the CPU time of all servers for search, t-digests, functions, HTTP, large values through
// the proxy and the undoing of mistakes with that of a Valkey, which does similar work where it lacks a feature
// (internal/cmdload/features.txt). It also compares the memory of hashes whose fields expire. Both modes run in the
// module's root after "make bench-deps".
//
// The mode "modules" compares the commands that Redis has in modules, and the memory of their values, with a server
// that loads those modules (modules.go): -valkey names the server, and -module each shared library.
//
// The mode "series" compares the CPU time and the memory of time series on one node with such a server (series.go).
//
// The mode "search" measures a query in -keys documents beside GET, a restart with their index, and KNN in -vectors of
// -dim dimensions, beside the VSIM of -redis8 at the same recall (vectors.go). -run picks "documents", "restart" or
// "KNN".
//
// The mode "move" moves slots between two shards under load, beside Valkey 9 and redis-cli's resharding, and then
// verifies every key. The mode "shards" compares the CPU time of one shard among many with that of a lone cluster.
//
// The load comes from this program (load.go), with a goroutine for each connection, which sends a batch of commands and
// waits for all replies. A new workload is a line in workloads.go, a new thing to measure a function in modes.go.
package main
