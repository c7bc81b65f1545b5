// Package resp is the Redis server of a node. It talks to clients and passes their commands to a Backend, the Raft
// node. The owner calls NewServer, Listen, Serve and Close in that order, and Promoted and Demoted when leadership
// changes. Any goroutine may call a Server's methods.
//
// Event loops serve the connections, if the platform has a poller. A connection gets a goroutine for its TLS handshake,
// and for a command that takes long or waits for more than a few milliseconds. A command passes
// resp/internal/request/checks, and classify decides what becomes of it. The reads, writes and transactions that a
// connection has sent together form a batch, in whatever order they come. The writes of a batch become one proposal,
// and its reads run between them while the entry is applied, so a mixed pipeline usually pays for one commit. A batch
// without writes needs only one confirmation of reads (docs/adr/0086). The table actions lists the commands that end a
// batch.
//
// A connection has one owner at a time. While its proposal is in flight the owner is the goroutine that applies the
// log, which also writes the replies. Other goroutines may use conn.Shared and the push queue.
//
// The files are grouped by prefix:
//
//	backend    the interface to the Raft node
//	server_*   start and stop, admission, periodic work, and what concerns all connections
//	conn_*     one connection: event loop, input, output, closing
//	process_*  the path of a command: classification, batching, reads, blocking, scripts
//	cmd_*      transactions, and the list that binds the families of commands to a connection
//
// The commands that the server answers itself are in resp/internal/commands, which says how to add a family. Other code
// that needs no connection is in the subpackages that docs/ARCHITECTURE.md lists.
package resp
