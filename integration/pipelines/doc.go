// Package pipelines tests commands that arrive together, as they do on a connection that many callers share.
//
// How a node or a proxy batches commands must not show. So TestMixes and TestMixesWithShards send a random mix three
// times: one by one, whole, and cut at random bytes. Each time they must see the same replies, data, feed records,
// audit lines, messages, counts of calls and lines of MONITOR. Each cached key that changes must be invalidated after
// its reply, and at the same place among the replies. A mix that fails is shrunk before it is printed. This tries other
// seeds at one address:
//
//	go test ./integration/pipelines -run 'TestMixes$/proxy' -seed 1000 -seeds 500
//
// A new kind of command is one line in templates_test.go.
package pipelines
