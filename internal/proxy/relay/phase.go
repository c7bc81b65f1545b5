package relay

// A Session's state has three parts: its phase, the risk of its round trip, and its stage. The comment of package proxy
// draws the phases.
//
// This is what the events do. "Leave" means to go to detached, and from there to the next node if a command waits.
//
//	                      | the node is lost,    | the deadline     | the application   | Drain
//	                      | or reports an outage | passes           | hangs up          |
//	----------------------+----------------------+------------------+-------------------+-------------------
//	detached, connecting, | leave                | turn the command | close (1)         | close once the
//	greeting, ready       |                      | away (2)         |                   | pipeline has ended
//	the same, inDoubt     | leave, and settle    | UNKNOWN, cancel  | close, cancel     | the same
//	inFlight, harmless    | leave, send it again | there is none    | close (1)         | the same (3)
//	inFlight, numbered    | leave, inDoubt (4)   | there is none    | close, cancel (1) | the same (3)
//	inFlight, nodeBound   | close or UNKNOWN (5) | there is none    | close (1)         | the same
//	inFlight, unprotected | close or UNKNOWN (5) | there is none    | close (1)         | the same (3)
//	passing               | close                | there is none    | close             | close
//
//	(1) An application that has hardly waited may only have closed its sending side, so it is served first.
//	(2) A Session that only waits for a busy cluster goes on waiting.
//	(3) A blocking command is ended first, as if its node were lost.
//	(4) After a sealed refusal the round trip is harmless, because nothing more of it can run.
//	(5) A node's error is passed on.
//
// Commands that arrive are queued, and only the phase ready sends them. It settles a round trip that is inDoubt first.

// phase is what a Session is doing with a node.
type phase uint8

const (
	detached   phase = iota
	connecting       // Ports.Connect has been called.
	greeting         // The node has not said whose it is, so it gets nothing of the application's.
	ready            // Only the Session's own questions may be at the node.
	inFlight         // Commands of the application are at the node.
	delegating       // It has no upstream to a shard, while helpers carry out its first commands.
	passing          // Bytes are passed on unseen, for good.
	closed
)

// conversing reports whether there is a node whose replies the Session reads.
func (p phase) conversing() bool { return p == greeting || p == ready || p == inFlight }

// risk says what the loss of its node means for the unanswered commands of a round trip.
type risk uint8

const (
	harmless    risk = iota // They change nothing. That includes what follows a batch that has been answered.
	numbered                // The log can tell which of them have run.
	inDoubt                 // They are numbered, and their connection is gone.
	nodeBound               // They are meant for that one node.
	unprotected             // They write without numbers.
)

// stage is how far a Session is from its end. It only ever rises.
type stage uint8

const (
	serving   stage = iota
	leaving         // It closes when its pipeline has ended.
	dismissed       // A node has closed it on purpose. It only completes a pipeline that has written.
	hungUp          // The application sends no more, but may still read.
	overtaken       // It has hung up, and later writes no longer wait for it. So it may not write any more.
)
