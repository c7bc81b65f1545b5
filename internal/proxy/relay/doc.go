// Package relay is the core of "redoubt proxy": it carries one application's connection from node to node, so that no
// write runs twice and no reply is lost (docs/adr/0064). It reads no clock, owns no socket and starts no goroutine. The
// caller reports events to a Session, one at a time, and the Session answers through its Ports.
//
// A Session keeps every command until it has been answered, and has one round trip under way at a time:
//
//	LINK NEXT id 17 3 | INCR n | LRANGE q 0 99 | LTRIM q 100 -1 | GET a | GET b
//	                  |---------------- the batch --------------|--- the tail ---|
//
// The batch ends with the round trip's last write. Its commands are numbered, and what has run of them is always a
// prefix. The tail changes nothing, so it can be sent again. Commands that wait, or change the connection or a node,
// travel alone, except for those of mixed.go. A long pipeline that is still arriving is awaited briefly (gather.go).
//
// When the node is lost, the Session connects again, restores the login and the rest of the connection's state, and
// asks with LINK SETTLE for the replies of the commands that have run. The others go into the next round trip.
//
// If that does not succeed in time, the Session must not make a library repeat a write. Libraries send a whole pipeline
// again when its connection closes, so a connection is closed only if its pipeline has written nothing. Otherwise
// commands in doubt get UNKNOWN, and those behind them CLUSTERDOWN. A batch that is given up is left to Cancellations.
//
// Libraries also send a pipeline again on some refusals, so resend.go rewords those beside a write that may run.
//
// An outage refuses no SELECT (select.go), and a client-side cache in RESP3 outlasts its node (cache.go).
//
// The proxy may confirm a round trip of reads in the leader's place (reads.go).
//
// With shards, a Router moves the Session from one shard to another between its round trips (steer.go).
//
// The file phase.go has the states of a Session, and what each event does in each of them.
package relay
