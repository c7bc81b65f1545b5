// Package relay is the core of "redoubt proxy". It carries one application's connection from node to node, so that no
// write runs twice and no reply is lost when a node fails (docs/adr/0064).
//
// The package reads no clock, owns no socket and starts no goroutine. The caller keeps a Session for each application,
// and reports events to that Session one at a time: bytes have arrived, a node has connected or is lost, time has
// passed. The Session acts by calling its Ports.
//
// # Words
//
//   - The application is the program that has connected to the proxy. Its library is the Redis client library that it
//     uses, such as go-redis. Names in the code say "client" for the application.
//   - A pipeline is a series of commands that the application sends without waiting for their replies.
//   - A Session serves one application's connection. It keeps each command until the application has been given its
//     reply. The head command is the oldest command that has no reply yet. The commands "behind" the head are those
//     that the application has sent later.
//   - A round trip is a group of commands that the Session sends to a node together, beginning with the head. A Session
//     has one round trip under way at a time. A command "travels alone" if it needs a round trip of its own.
//   - The batch is the part of a round trip up to and including the last write. The rest is the tail, which changes
//     nothing and so can always be sent again.
//   - A unit is a single command, or a whole transaction from MULTI to EXEC. The units of a batch are numbered, and a
//     unit's number is its position. The cluster runs a unit only if all earlier units of the batch have run.
//   - A link is a record in the cluster's replicated state. The batches that are sent on a link are numbered, and the
//     record says how many units of the newest batch have run. The proxy keeps a pool of links, and a Session borrows a
//     link from that pool for each batch. Any node can then tell what has become of that batch.
//   - A batch is in doubt if its node was lost before all its replies had arrived.
//   - To settle a batch is to ask a node for the replies of the units that have run. That also closes the batch, which
//     means that its other units can never run. To cancel a batch is to close it without asking for replies,
//     and to have the elements put back that it has popped for nobody.
//   - A question is a command that the Session sends for its own purposes. The application does not see the reply.
//     Examples are a login at a new node, and the request for a link.
//   - The profile is the application's login and its settings, such as the database. To restore the profile is to send
//     those commands to a new node. The profile's revision is a counter that each login and each setting increases.
//   - A seal is a random text that a node appends to the errors by which it reports trouble with the cluster or a
//     batch. A script can return any error, but cannot know the seal. So a sealed error surely comes from the node.
//   - An outage is a time in which no node can serve a command, for example during an election.
//   - To give up on a command is to stop waiting for a node. To refuse a command is to answer it in the proxy, usually
//     with an error, without sending it.
//   - An application hangs up when it closes its connection, or only the sending side of that connection.
//   - A barrier makes new batches wait for earlier writes that nobody awaits any more, until those writes have been
//     answered or cancelled. Otherwise such a write could overwrite newer data (cancellations.go).
//   - A piece is a stretch of input. It begins when input arrives while no command awaits a reply, and ends when all
//     commands have their replies again. A long pipeline may arrive in several pieces (pipeline.go).
//   - A Drain is the time in which the proxy is stopping, and lets each application finish its work (ending.go).
//   - A command is opaque if the replies after it cannot be matched to commands, as with MONITOR or malformed input.
//     The Session then only copies bytes both ways, which is the phase passing.
//   - The voters are the nodes that elect the leader. A node that has lost the lead without noticing could answer reads
//     with stale data. So the proxy may poll the voters to confirm that a node still leads. Such a poll is a round, and
//     its result is the verdict (reads.go).
//   - A pop takes elements, as LPOP and BLPOP do. A worker is an application that gets its jobs with pops.
//   - A listener is an application that gets data without asking: either a subscriber, or an application with a cache,
//     which has turned CLIENT TRACKING on and is told when keys change.
//   - A shard is a Raft group that serves some of the hash slots, and so a part of the keys.
//   - An upstream is the application's way to one shard, including the connection to a node. A Session holds one
//     upstream at a time. With shards, a Router gives the Session the upstream that the head command needs (steer.go).
//   - A helper is a further Session, which holds an upstream while the application's Session is using another. The
//     application's Session is called the helper's owner.
//   - A subrequest is a command that the Router gives to a helper. In a fan-out, the Router sends subrequests to
//     several shards and combines their replies, while the application's Session waits.
//   - ELSEWHERE is the error with which a shard answers a command whose slot it does not serve. The command has then
//     not run, and is routed again.
//
// # An example
//
// An application sends five commands. The Session puts REDOUBT LINK NEXT in front of them, which says that the next
// three units are batch 17 of the link with that id:
//
//	LINK NEXT id 17 3 | INCR n | LRANGE q 0 99 | LTRIM q 100 -1 | GET a | GET b
//	                  |---------------- the batch --------------|--- the tail ---|
//
// The node dies before it has sent any reply, so the batch is in doubt. The Session goes on like this:
//
//   - It connects to another node, checks that the node belongs to the same cluster, and restores the profile there.
//   - It sends LINK SETTLE id 17. Suppose that the answer holds two replies. Then INCR and LRANGE have run, and the
//     LTRIM of batch 17 never will. The application gets the two replies.
//   - It sends LTRIM and the two GETs in a new round trip, with LTRIM as a new batch.
//
// The application has noticed nothing but a delay.
//
// # When no node answers in time
//
// The Session must then give up without making the library repeat a write. Many libraries send a whole pipeline again
// when its connection closes. So the Session closes the connection only if the pipeline has written nothing
// (pipeline.go). Otherwise the commands in doubt get the error UNKNOWN, and the commands behind them get CLUSTERDOWN.
// In the example, INCR, LRANGE and LTRIM would get UNKNOWN, and the GETs CLUSTERDOWN. The batch might still run later,
// so the Session has it cancelled, and later writes wait for that (cancellations.go).
//
// # Where to read on
//
//   - phase.go has the states of a Session, and says what each event does in each state.
//   - plan.go chooses the commands of a round trip. Commands that block, or that change the connection or a node,
//     travel alone, except for a few such as SELECT, which mixed.go allows in a batch.
//   - gather.go waits briefly for the rest of a long pipeline that is still arriving.
//   - resend.go rewords the errors on which a library would send a pipeline again, if that could repeat a write.
//   - repeats.go and marks.go recognize a pipeline that a library sends again after its own timeout.
//   - pops.go sees to it that a popped element reaches the application or goes back. large_reply.go passes on a reply
//     that is too large to hold.
//   - select.go accepts SELECT even in an outage. cache.go tells an application to empty its cache when the node
//     changes, so that the application can stay connected and go on caching.
//   - subscriptions.go lets a subscriber go on at another node, from the last message that it has got.
//   - short_way.go says which commands may go to a follower next to the proxy, instead of a distant leader.
//   - reads.go speeds up a round trip of reads: the proxy itself checks with the voters that the node still leads.
package relay
