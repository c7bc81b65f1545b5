package peerrpc

// Methods of node-to-node calls. The numbers are part of the protocol between nodes and never change. Package
// internal/app/node/rollcall has 34 and 35, internal/app/node/activity has 36, internal/app/node/peerport 37 to 39,
// internal/app/node/peertls 47, and internal/app/node/peerkey 127. Old releases have used 7.
const (
	MethodProbe     = 1  // read index and lease: probe.Request -> probe.Response, fixed binary
	MethodAnnounce  = 2  // a node publishes its addresses: JSON announcement -> JSON announceResponse
	MethodAdmin     = 3  // an operation for the leader: JSON AdminRequest -> nothing
	MethodStatus    = 4  // nothing, or JSON true to include the dashboard -> JSON NodeStatus
	MethodReadIndex = 5  // a follower's linearizable read: its term u64, or nothing -> confirmed index u64
	MethodRemoved   = 6  // the leader notifies a removed node: nothing -> nothing
	MethodForward   = 8  // forward.Request -> forward.Result
	MethodUnblock   = 9  // the body of an EntryUnblock -> nothing, once it is applied
	MethodPresence  = 10 // the leader's long poll: origin u64 -> the responder's origin u64
	MethodDigest    = 14 // the consistency check: JSON digest -> JSON digest
	MethodAudience  = 22 // whether a member listens to messages: nothing -> its term u64, or 0 if it does
	MethodAsk       = 21 // a script's questions for the leader: see cluster.Config.AnswerScript
	// 24 and 25 must stay unanswered. Release 1.2.0 would take an answer for consent to its own kind of put-back.
	MethodParked   = 43 // an operation on a parked entry: JSON parkedRequest -> JSON parkedResponse
	MethodProgress = 20 // what members remember of each other: JSON rollback.Report -> the same
	MethodArchive  = 50 // from the leader: JSON upload.Status -> the id of the last run whose sign was found

	MethodClusterStatus  = 62 // for the leader: JSON true to include the dashboards, or false -> JSON ClusterStatus
	MethodCeiling        = 63 // from the leader: nothing -> the bytes of data that the member has room for, u64
	MethodForwardChecked = 65 // from level 19 on: an index u64 and forward.Request -> forward.Result
)
