// Package poison deals with a committed entry that kills the nodes that apply it (docs/adr/0043).
//
// A node notes which entry it is applying in memory that outlives its process (Progress). After a second death in one
// entry it parks: it applies nothing more, but still votes and stores entries. From there it either tries again, or the
// entry becomes void on all nodes.
//
// An entry may become void only if no client can have seen it. Each node keeps the evidence for that in its stable
// store (record), and a Guard keeps it true. Void is the leader's side: it collects every member's promise not to try
// again, and logs a verdict. Parked nodes watch the committed entries that they do not apply for that verdict.
// Parking connects all this to Raft and to the other nodes.
//
// Admit, Park, Resume, Begin, Show, Finish and Restored belong to whoever applies the log, one call at a time. All
// other methods are safe for concurrent use.
package poison
