// Package poison deals with a committed entry that kills the nodes that apply it, for example by exhausting their
// memory (docs/adr/0043). Raft alone would have every node apply it again after each restart, for ever. This package
// lets a node notice that, stay up without applying the entry, and skip it if the whole cluster can do so safely.
//
// # States
//
// With regard to one entry, a node is in one of these states:
//
//	applying   The normal state. Before and after each entry the node writes its index to a file that is mapped into
//	           memory (Progress). If the process dies, the next one reads there in which entry it did.
//	parked     The node has died twice in the entry. It applies nothing from there on, but it still votes and stores
//	           entries, so Raft keeps electing and committing. It goes back to applying to try again, when an operator
//	           says so or after a delay.
//	promised   The node is parked, and has promised the leader not to try again until the log says what became of the
//	           leader's attempt to skip the entry. That attempt is a Ballot, and its result a Verdict in the log.
//	void       The verdict was to skip the entry. The node applies a stand-in that only advances log time, and goes on.
//
// A verdict that gives the attempt up takes a node from promised back to parked. So does any committed entry of a later
// term, because a verdict counts only in the term of its ballot.
//
// # Invariants
//
//  1. An entry becomes void only if no client has seen anything of it. Every member, voting or not, must prove that for
//     its own clients, or be removed first. A majority would not do, since one node is enough to send a reply.
//  2. A node's proof is an index in its stable store, record.UnseenFrom: none of its clients has ever seen that entry
//     or a later one. The node syncs the removal of the proof before it lets a client see such an entry. A node that
//     cannot sync the removal conceals the entry from its clients, and stops. In doubt, as after a power cut that may
//     have lost Progress, a node makes no new proof.
//  3. A promise is synced before it is given, and holds across restarts. So each proof is still true at the verdict.
//  4. All nodes skip a void entry, or none does. Members find the verdict among the committed entries that they do not
//     apply, and a node that joins later is sent the stand-in. One that has applied the entry all the same stops with
//     ErrDiverged.
//
// # Example
//
// Entry 8412 is a SORT that needs more memory than any of three nodes has. Each node marks 8412 as being applied, and
// is killed. Its next process finds the mark, counts one death and stores UnseenFrom = 8412, since the entry never got
// as far as a reply. It tries again and is killed again. The third process parks at 8412.
//
// The parked nodes elect a leader in term 7, and the operator runs "redoubt cluster void-entry 8412". The leader asks
// all three for their proofs, then for their promises under the ballot {7, 1}, and logs the verdict as entry 8420. Each
// node sees 8420 committed, stores that 8412 is void, and applies the stand-in and then 8413 to 8420. Had the leader
// died before logging the verdict, the first entry of term 8 would have released the promises, and nothing would have
// changed.
//
// # Parts
//
// A Guard stands between Raft and the state machine of one node, and keeps that node's record true. Void is the
// leader's side of an attempt. Parking connects both to Raft and to the other nodes.
//
// A Guard's Admit, Park, Resume, Begin, Show, Finish and Restored belong to whoever applies the log, one call at a
// time. All other methods are safe for concurrent use.
package poison
