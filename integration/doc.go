// Package integration tests whole servers: real processes, real sockets, and redis-server 7.0 as the oracle.
//
// Each test starts its own processes on free loopback ports, keeps their data in a temporary directory, and stops them
// before it returns. The binary under test is built once, and redis-server must be in PATH.
//
// With -short all tests run in parallel at reduced sizes, skip their slow variants and enforce no latency limits.
//
//	go test ./integration -run TestScripts             every script against redis-server and against ours
//	make rewrite                                       writes redis-server's replies into the scripts; read the diff
//	go test ./integration -run TestRandom -seed 7      one sequence of random commands again
//
// The package has no code outside its tests.
package integration
