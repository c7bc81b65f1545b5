package relay

// Three values describe the state of a Session: its phase, the risk of its round trip, and its stage. Their types are
// below, and the comment of package proxy has a drawing of the phases.
//
// The table says what each event does. A row is a phase, followed by the risk where that matters. The row "those four,
// inDoubt" is for the four phases of the row above it, while a batch is in doubt. The deadline is the time at which the
// Session gives up on the head command. The cells use these words:
//
//   - "Leave": the Session drops the node's connection, and connects to the next node if a command is waiting. This is
//     not the method Leave.
//   - "Close": the Session closes the application's connection.
//   - "Cancel": the Session has the batch cancelled.
//   - "UNKNOWN": the commands that may have run get the error UNKNOWN.
//   - "inDoubt": the risk becomes inDoubt.
//
//	                      | the node is lost,    | the deadline     | the application   | Drain
//	                      | or reports an outage | passes           | hangs up          |
//	----------------------+----------------------+------------------+-------------------+-------------------
//	detached, connecting, | leave                | turn the command | close (1)         | close once the
//	greeting, ready       |                      | away (2)         |                   | pipeline has ended
//	those four, inDoubt   | leave, and settle    | UNKNOWN, cancel  | close, cancel     | as above
//	inFlight, harmless    | leave, send it again | no deadline      | close (1)         | as above (3)
//	inFlight, numbered    | leave, inDoubt (4)   | no deadline      | close, cancel (1) | as above (3)
//	inFlight, nodeBound   | close or UNKNOWN (5) | no deadline      | close (1)         | as above
//	inFlight, unprotected | close or UNKNOWN (5) | no deadline      | close (1)         | as above (3)
//	passing               | close                | no deadline      | close             | close
//
//	(1) An application that hangs up soon after sending may only have closed its sending side, so it is served first.
//	(2) The command gets a reply from the proxy, or the connection is closed (see turnAway). If the cluster has a
//	    leader and is only busy, the Session goes on waiting instead. A pop usually has no deadline (pops.go).
//	(3) A blocking command is ended first, as if its node were lost.
//	(4) If the node has refused a unit with a sealed error, the rest of the batch cannot run, so the risk is harmless.
//	(5) If the node reports the outage with an error, the application gets that error.
//
// Commands that arrive are queued, and are sent only in the phase ready. If a batch is in doubt, the Session settles
// that batch before it sends any command.

// phase is what a Session is doing with a node.
type phase uint8

const (
	detached   phase = iota // There is no connection to a node, and none has been asked for.
	connecting              // Ports.Connect has been called.
	greeting                // The node has yet to name its cluster, so it gets no password or command.
	ready                   // The node is usable. Only the Session's own questions may be unanswered there.
	inFlight                // A round trip has been sent, and is not fully answered.
	delegating              // The Session has handed its upstream to a helper, and waits for a fan-out.
	passing                 // Bytes are copied both ways without being parsed, until the Session closes.
	closed
)

// conversing reports whether there is a node whose replies the Session reads.
func (p phase) conversing() bool { return p == greeting || p == ready || p == inFlight }

// risk says what would become of the unanswered commands of a round trip if the node were lost.
type risk uint8

const (
	// harmless commands can be sent again, because they change no data or are known not to have run. A round trip also
	// becomes harmless once its batch has been answered and only the tail is left.
	harmless risk = iota
	// numbered commands form a batch, so another node can tell which of them have run.
	numbered
	// inDoubt commands were numbered, and their node has been lost. They must be settled.
	inDoubt
	// nodeBound commands act on the node that gets them, so they must not be repeated at another node.
	nodeBound
	// unprotected commands were sent without a link although they may write, so nobody can tell whether they have run.
	// A subscriber in RESP2 can never use a link, because a node accepts no REDOUBT LINK on such a connection. All its
	// commands count as unprotected too, unless its subscriptions can be resumed.
	unprotected
)

// stage says how close a Session is to its end. A Session never returns to an earlier stage.
type stage uint8

const (
	// serving is the usual stage, in which no end is in sight.
	serving stage = iota
	// leaving means that the Session closes once the application's pipeline has ended.
	leaving
	// dismissed means that a node has closed the connection on purpose, as after CLIENT KILL. The Session closes too.
	// But if the pipeline has written already, the Session completes it first, or the library would repeat it.
	dismissed
	// hungUp means that the application sends no more, but may still read replies.
	hungUp
	// overtaken means that the application has hung up, and that the writes of other applications have stopped waiting for
	// its writes. Its remaining writes could now overwrite newer data, so the Session sends no further batch.
	overtaken
)
