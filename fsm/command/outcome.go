package command

import "errors"

// The reasons why a proposal or read was not served. Package cluster returns them and package resp translates them into
// Redis errors. The first group goes with Refused or with a read, which is always safe to retry. The second goes with
// Unknown.
var (
	ErrNotLeader          = errors.New("this node is not the leader")
	ErrRelayTooLarge      = errors.New("too large for a follower to forward to the leader")
	ErrTooLarge           = errors.New("too large for one log entry")
	ErrQueueFull          = errors.New("the write queue is full")
	ErrDiskFull           = errors.New("MISCONF no room on disk")
	ErrTransferInProgress = errors.New("leadership is being handed over")
	ErrLeaderUnknown      = errors.New("the cluster has no leader at the moment")
	ErrNotStarted         = errors.New("the write could not be started in time")
	ErrPaused             = errors.New("CLIENT PAUSE at the leader holds writes")
	ErrClosed             = errors.New("this node is shutting down")
	ErrNotConfirmed       = errors.New("no majority of voters confirmed this leader")
	ErrReadTimeout        = errors.New("the read could not be confirmed in time")

	ErrLeadershipLost = errors.New("leadership was lost while the write was in flight")
	ErrWriteTimeout   = errors.New("the write was not committed in time")
	ErrFailed         = errors.New("this node has failed and is stopping")
)

// Rejection refuses a proposal with the text of an error reply, code included.
type Rejection string

func (r Rejection) Error() string { return string(r) }

// ErrNoReplicas refuses a write because of min-replicas-to-write.
const ErrNoReplicas Rejection = "NOREPLICAS Not enough good replicas to write."
