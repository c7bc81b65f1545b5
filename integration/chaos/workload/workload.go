package workload

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"
)

// Options configure a workload.
type Options struct {
	// Nodes returns the current RESP addresses of all nodes, even dead ones. It must be safe for concurrent use.
	Nodes func() []string
	// Owners must be set if there are several shards, and only then. Final calls it for the RESP addresses of the shard
	// that owns a key.
	Owners func(key string) []string
	// User and Password, if set, are those with which the clients log in.
	User, Password string
	// Dial opens a connection, by default plain TCP. It must be safe for concurrent use.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Clients is the number of concurrent clients. 0 means clientsDefault.
	Clients int
	// Rate limits the operations per second across all clients. 0 means no limit.
	Rate int
	// Seed chooses what the clients do. The same seed gives the same choices, not the same history.
	Seed uint64
	// Started is the origin of the times in violations. It defaults to the call of New.
	Started time.Time

	// AnyNode means that every node accepts writes and serves linearizable reads, so clients need not find the leader.
	AnyNode bool
	// Standalone, if not nil, returns the standalone address of the node at a RESP address. A third of the clients then
	// use those. It must be safe for concurrent use.
	Standalone func(addr string) string
	// HTTP, if not nil, is the same for the HTTP API, to which those clients send half of their operations.
	HTTP func(addr string) string
	// Proxies each return the address of a "redoubt proxy", and must be safe for concurrent use. Another third of the
	// clients use the proxies. If there are several, so do all clients after the first mixedClients. Like most
	// libraries, these clients take a write whose connection ends for one that has not run.
	Proxies []func() string

	// Elle, if not nil, receives the history of the workload "append" in the format of Jepsen's checker Elle. The
	// workload ignores errors, so the writer must keep them for its owner, as a bufio.Writer does.
	Elle io.Writer

	// StaleMax is how long a cache may wait for an invalidation. 0 means staleMaxDefault.
	StaleMax time.Duration
	// ClockJumps disables the checks which assume that log time follows real time. See check.Expiry and check.Lock.
	ClockJumps bool
	// NamedCache says that maxmemory-evict-keys names the keys of WriteBehind.
	NamedCache bool
	// RetryUnknown is a negative control that makes clients retry writes of unknown outcome.
	RetryUnknown bool
	// StaleReads is a negative control that makes clients send linearizable reads to any node.
	StaleReads bool
	// DropRecord is a negative control that hides one record from each consumer of the feed.
	DropRecord bool
}

// Workload is a set of clients and a checker for their history. Call Run, Final and Check in that order. Final may be
// skipped if the cluster is unreachable.
type Workload interface {
	Name() string
	// Run drives the clients until ctx ends, then waits for what is in flight.
	Run(ctx context.Context)
	// Final reads the final state from each node of a healed, settled cluster. It fails only if ctx is done before it
	// has finished. Wrong values are reported by Check.
	Final(ctx context.Context) error
	// Check checks the recorded history.
	Check() Report
}

// Report is the result of a workload.
type Report struct {
	Workload string
	// Operations counts all writes and reads sent. Acked, Refused and Unknown count writes by outcome, where Refused
	// includes transactions aborted by WATCH. Reads counts the answered reads.
	Operations, Acked, Refused, Unknown, Reads int
	// Violations describes each violation with its keys, operations and times.
	Violations []string
	// Undecided counts the histories that could not be decided in time.
	Undecided int
	// Acks holds the sorted times of acknowledged writes, at most one per millisecond.
	Acks []time.Time
	// Details, if not empty, says what else the workload has done.
	Details string
}

// makers are the workloads by name, in the order of Names.
var makers = []struct {
	name string
	make func(*run) Workload
}{
	{"register", newRegister},
	{"counter", newCounter},
	{"append", newAppend},
	{"bank", newBank},
	{"expiry", newExpiry},
	{"monotonic", newMonotonic},
	{"lock", newLock},
	{"queue", newQueue},
	{"types", newTypes},
	{"publish", newPublish},
	{"feed", newFeed},
	{WriteBehind, newWriteBehind},
	{"shared", newShared},
	{"resend", newResend},
	{"impatient", newImpatient},
	{"cache", newCache},
	{"subscribe", newSubscribe},
	{"contention", newContention},
}

// Names lists the workloads.
func Names() []string {
	names := make([]string, len(makers))
	for i, m := range makers {
		names[i] = m.name
	}
	return names
}

// New creates the named workload without starting it.
func New(name string, o Options) (Workload, error) {
	if o.Nodes == nil {
		return nil, fmt.Errorf("workload %s: no nodes", name)
	}
	if o.Clients < 0 || o.Rate < 0 {
		return nil, fmt.Errorf("workload %s: %d clients, %d operations a second", name, o.Clients, o.Rate)
	}
	for _, m := range makers {
		if m.name == name {
			return m.make(newRun(name, o)), nil
		}
	}
	return nil, fmt.Errorf("no workload %q", name)
}
