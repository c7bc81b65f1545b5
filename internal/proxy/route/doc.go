// Package route shows several shards to an application of "redoubt proxy" as one Redis (docs/adr/0078). Like package
// relay below it, it reads no clock, owns no socket and starts no goroutine.
//
// A Router has the application's relay.Session, and an upstream for each shard that the application has used. There are
// two ways in which a command reaches the shards:
//
//   - A command for one shard is steered (steer.go). The Session itself takes that upstream's upstream and sends it, so
//     transactions, blocking commands and outages work as without shards. A round trip ends where the shard changes, which
//     keeps the order.
//   - Any other command becomes a fan-out (fan-out.go). The Session waits while the upstreams' helpers run subrequests side by side, and
//     the fan-out makes one reply of theirs.
//
// rules.go says which command goes which way. The Table only guides: a shard refuses what is not its own, and the
// command is then routed again.
package route
