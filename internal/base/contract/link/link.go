// Package link is what a proxy, the RESP server and the state machine agree on about links (docs/adr/0064): the replies
// of REDOUBT LINK, and the number that a command carries into the log. It has no state.
package link

import "strconv"

// CommandsMax is the most commands that a batch may number.
const CommandsMax = 1 << 16

// Passes reports whether a command of a MIXED batch takes no position if it succeeds. It counts towards the size of the
// batch all the same. Inside a transaction it is queued like any other.
func Passes(name string) bool {
	switch name {
	case "ping", "echo", "time", "select", "client|caching":
		return true
	}
	return false
}

// These times decide what a log entry does, so changing one takes a new cluster level. They are in log time.
const (
	// IdleMillis is how long a link is kept after its last use. A link does not expire while one of its commands is
	// blocked, and the end of that wait counts as a use.
	IdleMillis = 60_000
	// AgeStepMillisMax is the most that the time between two entries counts towards IdleMillis, from level 19 on. A
	// cluster without a leader logs nothing, and no proxy can ask it, so that time must not age a link.
	AgeStepMillisMax = 5_000
)

// FencesMax is the most batches that one FENCE or RETURN may name.
const FencesMax = 512

const (
	// ReplyBytesMax is the size from which a node keeps a reply for SETTLE only if its command may write.
	ReplyBytesMax = 1 << 20
	// BatchShare divides KeptBytesMax into what one batch may have of each class of replies, so that it cannot push out
	// the replies of all others.
	BatchShare = 4
)

// KeptBytesMax returns the largest reply that a node keeps, given its memory limit, which is 0 if it has none. The
// bounds of all kept replies are multiples of this size (fsm/internal/entries/links).
func KeptBytesMax(memoryLimit int64) int {
	const bytesMax, memoryShare = 64 << 20, 64
	if memoryLimit <= 0 {
		return bytesMax
	}
	return int(min(memoryLimit/memoryShare, bytesMax))
}

// The error replies. A script can return the same texts, but not with the seal of a Hello.
const (
	// ErrSkipped and ErrNoLink answer a numbered command that has not run, and never will. ErrNoLink also answers a
	// SETTLE, and then says nothing about the batch.
	ErrSkipped = "SKIPPED the command has not run, because its batch has ended"
	ErrNoLink  = "NOLINK the link does not exist"
	// ErrReplyLost stands in the reply to SETTLE for a command that has run.
	ErrReplyLost = "UNKNOWN the write was applied, but its reply is lost"
	// ErrLocalReplyLost stands in a settled transaction for a command that a node answers itself.
	ErrLocalReplyLost = "ERR the transaction was applied, but its node was lost before it answered this command"
	// ErrLevel and ErrFull answer OPEN. The first is only for an entry of an old log.
	ErrLevel = "ERR REDOUBT LINK works once every node of the cluster is upgraded"
	ErrFull  = "ERR too many links wait for keys already"
)

// CallOpen and CallSettle name the calls that exist only in the log.
const (
	CallOpen   = "linkopen"
	CallSettle = "linksettle"
)

// OpenCall returns the call that opens a link for an ACL user.
func OpenCall(user string) [][]byte { return [][]byte{[]byte(CallOpen), []byte(user)} }

// SettleCall returns the call that settles a batch.
func SettleCall(user string, id, batch uint64) [][]byte {
	return [][]byte{[]byte(CallSettle), []byte(user), strconv.AppendUint(nil, id, 10), strconv.AppendUint(nil, batch, 10)}
}

// Stats are a node's statistics of links.
type Stats struct {
	// Open counts the links of the cluster. ReplyBytes is the memory of the replies that this node keeps for them.
	Open, ReplyBytes int64
	// These count the SETTLEs that the node has applied, the numbered commands that the log has skipped, the links that
	// have made room for others, and the replies that this node could not give to a SETTLE.
	Settles, Skipped, Evicted, LostReplies uint64
}

// Hello is the reply to REDOUBT LINK HELLO, in JSON. It needs no login, so that a proxy can tell a stranger before it
// sends a password.
type Hello struct {
	// Cluster is the id of the node's cluster, or empty if the node belongs to none yet.
	Cluster string `json:"cluster"`
	// Led is set if the node leads, or is in contact with a leader.
	Led bool `json:"led"`
	Offers
	// Seal is a random text. On this connection it ends each error by which the node says that a command has not run
	// because of the cluster or its batch, or that its outcome is unknown. No script can learn it.
	Seal string `json:"seal"`
	// Streams is the highest version that REDOUBT LINK STREAMS takes.
	Streams int `json:"streams,omitempty"`
	// FirstShard names the cluster of shards to which the node belongs or last belonged, even if that shard is removed.
	FirstShard string `json:"first_shard,omitempty"`
	// Fenced is set while the node's shard serves no keys, because it awaits the other shards or they follow another
	// generation of it.
	Fenced bool `json:"fenced,omitempty"`
	// Rival is the id of another generation of this cluster, if nodes of that are seen to run.
	Rival string `json:"rival,omitempty"`
	// Node is the node's id, and Process its run id, by which two copies of one node differ. Leads is set if the node
	// itself is the leader. Releases before 1.2.0 omit all three.
	Node    string `json:"node,omitempty"`
	Process string `json:"process,omitempty"`
	Leads   bool   `json:"leads,omitempty"`
	// Resumes is set if the node takes REDOUBT LINK MARKS and RESUME, which the nodes of 1.2.0 do not.
	Resumes bool `json:"resumes,omitempty"`
}

// Offers are flags in a Hello that only the proxies of 1.2.0 read. Without a flag, such a proxy does without a feature
// that every node has.
type Offers struct {
	Upgraded    bool `json:"upgraded"`
	Routes      bool `json:"routes,omitempty"`
	TakesSlow   bool `json:"takes_slow,omitempty"`
	TakesTracks bool `json:"takes_tracks,omitempty"`
	TakesAbout  bool `json:"takes_about,omitempty"`
	Mixes       bool `json:"mixes,omitempty"`
}

// AllOffers is what a node sends.
var AllOffers = Offers{Upgraded: true, Routes: true, TakesSlow: true, TakesTracks: true, TakesAbout: true, Mixes: true}

// Info is the reply to REDOUBT LINK INFO, in JSON. It is the view of one node.
type Info struct {
	ID string `json:"id"`
	// Leader is the id of the leader, or empty if the node knows none.
	Leader string `json:"leader"`
	Term   uint64 `json:"term"`
	// Stopping is set before a node that shuts down closes its clients.
	Stopping bool `json:"stopping"`
	// Links is set once the node has applied enough of its log to number commands.
	Links bool `json:"links"`
	// Upgraded is as in Offers, and Fenced as in Hello.
	Upgraded bool `json:"upgraded"`
	Fenced   bool `json:"fenced,omitempty"`
	// Protected is set while the node accepts only clients on its own machine, because it has no password.
	Protected bool `json:"protected"`
	// CertificateUsers is set if a client's certificate can log it in.
	CertificateUsers bool `json:"certificate_users"`
	// Table is the Version of the node's Table.
	Table uint64 `json:"table,omitempty"`
	// IdleTimeout is the setting timeout, in seconds.
	IdleTimeout int64 `json:"idle_timeout,omitempty"`
	// ListenerEpoch counts from 1, and rises before the node closes subscribers that would miss messages.
	ListenerEpoch uint64 `json:"listener_epoch,omitempty"`
	// CutOffMillis is how long ago the node last began to close all clients because it had no leader, or 0 if it never
	// has. A connection with a command in flight ends only after the reply, when the node may be healthy again.
	CutOffMillis int64 `json:"cut_off_ms,omitempty"`
	// ReadQuorum is set by a leader whose reads the proxy may confirm.
	ReadQuorum *ReadQuorum `json:"read_quorum,omitempty"`
	// ShortWay is set by a leader whose followers may serve the proxy's clients in its place.
	ShortWay *ShortWay `json:"short_way,omitempty"`
}

// TargetGroup is an element of the reply to REDOUBT LINK TARGETS, in the JSON of Prometheus's HTTP discovery.
type TargetGroup struct {
	// Targets has the HTTP port of one member, as host:port.
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels,omitempty"`
}

// Member is an element of the reply to REDOUBT LINK MEMBERS, in JSON.
type Member struct {
	ID string `json:"id"`
	// Addr and TLSAddr are the standalone ports, as host:port. Each is empty if the member has no such port.
	Addr    string `json:"addr,omitempty"`
	TLSAddr string `json:"tls_addr,omitempty"`
}
