// Package nodesim runs whole nodes and their operator under virtual time, and checks that no acknowledged write is
// lost.
//
// Package cluster/simtest attacks Raft's messages and disks, and ends at cluster.Node. This one attacks the life of a
// member. Its nodes run the code of "redoubt server" from the flags on, on real data directories and an in-memory
// network, and its operator runs the code of the tools.
//
// A Scenario has a beginning (beginnings.go), some moves of the operator (moves_*.go), and perhaps a kill at one of the
// steps that the last move causes. Clients use every node all the while (clients.go), as does an application
// with workers and subscribers (application.go), one behind a proxy (proxied.go), and one whose callers share their
// connections (shared.go). Behind the proxy, one client also resends pipelines (proxied_resends.go), one has a
// cache (proxied_cache.go), and two count messages (proxied_subscribers.go).
//
// Each claim of health is verified, also by killing nodes (health.go), as is each claim to be
// in sync after a start (in_sync.go). While leaders are deposed, clients contend for locks and poll queues (polls.go).
// In the end the faults are over, the operator follows the manual if that is needed (manual.go), and the checks of
// check.go run. excuses.go limits the losses that no design can prevent.
//
// The moves that clone a machine or leave a node outside its cluster (moves_clones.go, moves_joins.go) end with the
// advice of that node. advice.go says what the operator does for each state, and how the node must then end.
//
// In most of the soak's scenarios a client changes settings through all moves (settings.go), and so does the operator
// (moves_settings.go). settings_check.go judges what the nodes show. In a third they also change the password and the
// users (passwords.go, moves_passwords.go), while intruders try the replaced passwords, and none (intruders.go).
// moves_upgrade.go has clusters in which all of these still belong to single nodes.
//
// A Lab (lab.go) has the same machines without a scenario, for tests of replies and of the command line.
//
// All goroutines of a scenario run in one testing/synctest bubble. The scenario's own goroutine makes the moves.
// world.mu guards what it shares with the clients and with the supervisors of the processes.
package nodesim
