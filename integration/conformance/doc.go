// Command conformance runs the test suite of Redis 7.0 or 8.6 against a three-node cluster, and compares the number of
// passing tests with that of redis-server.
//
//	go run ./integration/conformance                        every file that passes a check on redis-server
//	go run ./integration/conformance unit/type/string       these files only
//	go run ./integration/conformance -suite 8.6             the suite of Redis 8.6, beside redis-server 8.8
//	go run ./integration/conformance -quick                 the files that take seconds
//	go run ./integration/conformance -standalone            at a follower's standalone port
//	go run ./integration/conformance -proxy                 through "redoubt proxy"
//	go run ./integration/conformance -floor 95 -o report.md exit status 1 below 95 percent of Redis's checks
//	go run ./integration/conformance -baseline              test redis-server and rewrite the baseline
//
// fetch.sh unpacks the suite from Debian's source package into .cache, which git ignores, so it is never copied into
// this repository. It needs tclsh, redis-cli and redis-benchmark. An error outside a test aborts the whole suite, so
// each file runs separately, with a time limit and one retry if it aborts. Tests go to the leader by default, and
// suite.go lists those that are skipped. The nodes do not fsync, since only replies are tested, unless -server-args has
// "--appendfsync always".
//
// After each file, all nodes must be running and reach the same index and digest. Otherwise that is a fault, and the
// exit status is 1 regardless of -floor. The cluster is recreated after a fault, and after an aborted file because that
// may have left a password, a pause or a setting behind.
//
// The suite's output, and the tails of the node logs after a fault, are kept in a directory that is printed at the end.
package main
