// Package life answers the question "what is this node, and what does it do next?" (docs/adr/0055). It reads no clock,
// owns no socket and starts no goroutine. Package join gathers the facts and carries out the verdicts.
//
// Three functions make up the answer:
//
//	Hear      sums up what other nodes have answered                      (others.go)
//	Decide    maps the Facts to a Verdict, by the first rule that fits     (rules_*.go)
//	Remember  says what the data directory must keep across a restart     (memory.go)
//
// A Verdict has a named State, the next Action, one sentence that says why, and one that says what an operator can do.
// The log, the status, /readyz and the errors of commands all print those sentences. Each State has exactly one rule,
// and so one advice. The table of ADR 55 is generated from the rules.
//
// # Words
//
//   - A directory is empty if it has no Raft state. It is unused if it is that of a cluster which has never had a
//     write, a snapshot or a second member, as after the first start of a package. Any other directory is used.
//   - To begin a cluster is to bootstrap one. To go on with an unused cluster counts as beginning too.
//   - To start over is to move the node's files into a folder, where they are its former data, and to start again
//     empty.
//   - A sole voter is the only voter of its configuration. It needs nobody's vote, so Raft alone would let every copy
//     of its directory lead. A sole voter that runs at a new address, or whose settings name other nodes, is therefore
//     held: it does not lead before a verdict has released it.
//   - The mark is a file beside the configuration file, which says that a cluster in use has had the data directory.
//   - A twin is another process that runs on a copy of this node's directory.
//
// # Invariants
//
//   - No node begins a cluster after it has heard of one that is in use or has found its mark, unless an operator has
//     ended that wait.
//   - A node starts over only if its data hold no write, or if a cluster that has a leader does without them.
//   - Former data are deleted only with proof that the cluster holds their writes.
//   - A clone never stops the sole voter that runs at its usual address.
//   - A sole voter does not lead while its settings name a silent node that has never been its member.
//
// Two questions have other owners. Package cluster decides whether a recovery has superseded the node, and whether an
// old copy may vote.
//
// # An example
//
// A machine image was made after its node had run once. Three machines boot from the image, with bootstrap-expect 3 and
// a join that names all three. Each node goes through these states:
//
//	Asking          Its directory is unused and its settings name others, so the node is held while it asks them.
//	Dormant         One of the others is still off. The node serves no data, and tells those who ask that it is empty.
//	Deserting       All have answered, and none is in a cluster. The node starts over with a new instance and a new id.
//	Gathering       The node is empty, and waits until the three have found each other.
//	Founding        The node with the lowest id begins the cluster. The other two are Joining, and then Accepted.
//	ProvingFormer   The node is a member, and asks whether the cluster holds every write of its former data.
//	DeletingFormer  They hold none, so they are deleted.
//	Member
package life
