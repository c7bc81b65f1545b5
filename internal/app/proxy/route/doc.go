// Package route makes several shards look like one Redis to an application of "redoubt proxy" (docs/adr/0078). It
// builds on package relay, whose comment defines Session, round trip, head command and other words that are used here.
// Like relay, this package reads no clock, owns no socket and starts no goroutine. The comment of package proxy has a
// drawing of the types.
//
// # Words
//
//   - Every key belongs to a slot, and every slot to one shard, which is the slot's owner. The Table lists the owners
//     as far as the proxy knows them.
//   - The home shard gets published messages, subscriptions to channels, and commands that concern a single node.
//   - A Router serves one application. "The Session" is that application's relay.Session. The pending commands are
//     those that the application has sent and that have no reply yet.
//   - An Upstream is the application's connection to one shard. The Session holds one Upstream at a time, which is the
//     current one. Each other Upstream is held by a helper, which is a relay.Session that takes its commands from the
//     Router.
//   - To steer a command is to give the Session the Upstream of the right shard, so that the Session sends the command
//     itself (steer.go). Transactions, blocking commands and outages then work just as they do without shards. A run is
//     a series of consecutive commands that are steered to the same shard.
//   - A fan-out is the other way to carry out a command (fan_out.go). The Session waits, while the Router gives
//     commands called subrequests to the helpers. The helpers run them at the same time, and the fan-out combines their
//     replies. A fan-out works in steps. Each step is a function that runs once all earlier subrequests have ended.
//     rules.go says which commands need a fan-out.
//   - A scatter is a fan-out that carries out many pending commands at once, each at its own shard (scatter.go,
//     units.go). It is used only if the operator has chosen to keep the order of commands just within each slot.
//   - A unit, or call, of a scatter is one pending command or one whole transaction. A call is divided into parts, each
//     of which becomes a subrequest. For example, an MGET that is split has a part for each slot of its keys.
//   - A command is neutral if any shard can answer it and it changes nothing, such as PING.
//   - A command's target is the slot of its keys. For the stream of a change feed, the target also names a shard.
//   - An application has a cache if it has turned CLIENT TRACKING on. A shard sends it an invalidation when a key that
//     it has read there changes. With the option BCAST, every change to keys with certain prefixes is reported.
//   - To tell the Session to leave is to have it close the application's connection once the pipeline has ended.
//   - A command is misrouted if a shard has answered it with ELSEWHERE, because that shard does not serve the slot. A
//     misrouted command has not run, so it is safe to route it again. An outdated Table therefore costs only time.
//
// # An example
//
// Shard 1 owns the keys a and b, and shard 2 owns x. An application sends this pipeline:
//
//	SET a 1 | GET b | INCR x | GET a | DBSIZE
//
// By default, all commands keep their order. The Router therefore takes four steps, one after the other:
//
//	SET a 1, GET b   a run, which the Session sends to shard 1
//	INCR x           a run, which the Session sends to shard 2
//	GET a            a run, which the Session sends to shard 1
//	DBSIZE           a fan-out: helpers ask both shards, and the application gets the sum
//
// If only the order within each slot is kept, the first four commands form one scatter instead. One helper sends SET a
// 1, GET b and GET a to shard 1, while another sends INCR x to shard 2. The application still gets the replies in the
// order of its commands.
//
// Now suppose that the slot of x has just moved to shard 1. Shard 2 then answers INCR x with ELSEWHERE. The Router asks
// for a newer Table, pauses briefly, and sends INCR x to the owner that the Table then names. It keeps trying until the
// proxy's timeout.
package route
