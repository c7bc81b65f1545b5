// Package proxy is "redoubt proxy": a server beside an application, which shows it the cluster as one Redis that does
// not crash (docs/adr/0064). The proxy has no rights that it could lend. Each application has a session of its own at a
// node, logs in there itself, and is announced with its address.
//
// # Types
//
// Packages relay and route decide what is sent and answered. They read no clock and own no socket, so tests can play
// every order of events. This package gives them sockets, a clock and limits. Each client has these:
//
//	conn                       the client's socket, its timer, and the lock under which all events run
//	'- route.Router            chooses the shard of each command
//	   |- relay.Session        keeps the commands until they are answered, and the state of the connection
//	   |- route.fanOut         exists while a command needs several shards, and has a subrequest for each
//	   '- route.Upstream       exists for each shard that the client has used
//	      |- relay.Session     a helper, which holds the upstream while the client's own Session does not
//	      '- transport         finds a node of that shard, and another one when that is lost
//	         '- nodeConn       one attempt to use a node
//	            '- socket      a mux.Stream of a shared connection, or else a dedicated connection
//
// All clients share these:
//
//	Proxy
//	|- eventLoop               reads sockets, and has a pool.Pool with a shared connection to each node
//	|- relay.Cancellations     the batches that were given up, for which later writes wait
//	'- atlas.Atlas             follows the owners of the slots, and publishes a route.Table
//	   '- shard                exists for each shard, or once for a cluster without shards
//	      |- members.Directory probes each members.Node, and knows the leader
//	      |- relay.Shard       keeps the links that are not in use
//	      |- readquorum.Confirmer exists for each eventLoop, and asks the voters while reads travel to the leader
//	      '- canceller         closes those batches in the log
//
// # States
//
// A Session has one round trip under way at a time. Its writes form a batch, whose commands are numbered on a link, so
// any node can tell which of them have run. To ask that is to settle the batch. To cancel a batch is to close it
// without asking. A Session goes through these phases:
//
//	             a command              connected            our cluster         commands leave
//	detached ------------> connecting ----------> greeting ------------> ready <--------------> inFlight
//	   ^                                                                 | | |   their last reply
//	   '---- the node is lost or left, in any phase up to inFlight ------' | '--> passing --> closed
//	                                                                       '<---> delegating, during a fan-out
//
// If the node is lost in the phase inFlight, the batch is in doubt. The next phase ready then settles it before
// anything is sent, or the timeout answers UNKNOWN and has it cancelled. In relay/phase.go, a table says what each
// event does in each phase.
//
// An Upstream is held either by the client's Session, which makes it the Router's current one, or by its helper. A
// nodeConn is dialing, connected or lost, and is never used again after that. A shared connection is open, retired,
// which keeps new streams off it, or ended, which is a loss for all its streams.
package proxy
