package leadership

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
)

// Cluster is how a node or a tool reaches the leaders.
type Cluster interface {
	// Leader returns the node that is thought to lead, or "".
	Leader(ctx context.Context) (id string, term uint64)
	// Confirm returns nil if that node serves.
	Confirm(ctx context.Context, id string) error
	// Request asks that node for one transfer.
	Request(ctx context.Context, leader, to string) (Answer, error)
	// Pause waits briefly. It returns an error if Ask must end.
	Pause(ctx context.Context) error
}

// Wish says where leadership is to move.
type Wish struct {
	// To is the target. If it is empty, any node but From will do.
	To string
	// From is the only node that is asked. If it is empty, that is every leader or, without To, the first.
	From string
	// Insist keeps asking if the target is unready, or is deposed before it serves. Each attempt may pause writes.
	Insist bool
	// Settle is how long an election may take to begin once a TimeoutNow may have left.
	Settle time.Duration
}

const (
	askPause = 250 * time.Millisecond
	// electionsMax limits the elections that one wish causes.
	electionsMax = 3
)

// Ask returns once a leader serves that fulfills the wish. It outlasts elections and other transfers. If leadership may
// have moved or may yet move because of it, its error matches ErrUnknown. Any other error is a callnotes.Refusal.
func Ask(ctx context.Context, c Cluster, w Wish) (leader string, err error) {
	a := asker{Wish: w, cluster: c, electionsLeft: electionsMax}
	if w.From != "" { // If a node leads again after it has resigned, somebody else may have wanted that.
		a.electionsLeft = 1
	}
	for {
		leader, term := c.Leader(ctx)
		if a.To == "" {
			a.From = cmp.Or(a.From, leader)
		}
		if done, err := a.step(ctx, leader, term); done {
			return leader, err
		}
		if err := c.Pause(ctx); err != nil {
			return "", a.giveUp(err)
		}
	}
}

type asker struct {
	Wish
	cluster Cluster

	// obstacle is the last reason for waiting, and failure the last error of a request that may have had an effect.
	obstacle, failure error
	inDoubt           bool
	electionsLeft     int
	// In the term askedIn, nothing happens before next. If lastTry is set, Ask then ends.
	askedIn uint64
	next    time.Time
	lastTry bool
}

func (a *asker) step(ctx context.Context, leader string, term uint64) (done bool, err error) {
	switch {
	case leader == "":
		a.obstacle = command.ErrLeaderUnknown
	case leader == a.To, a.To == "" && leader != a.From:
		if a.inDoubt && !a.Insist { // The wish has had its turn, even if another one takes leadership away again.
			a.electionsLeft = 0
		}
		a.obstacle = a.cluster.Confirm(ctx, leader)
		return a.obstacle == nil, nil
	case term == a.askedIn && time.Now().Before(a.next):
	case term == a.askedIn && a.lastTry:
		return true, a.giveUp(errNoElection)
	case a.From != "" && leader != a.From, a.electionsLeft == 0:
		return true, a.wrongWinner(leader)
	default:
		return a.request(ctx, leader, term)
	}
	return false, nil
}

func (a *asker) request(ctx context.Context, leader string, term uint64) (done bool, _ error) {
	began := time.Now()
	answer, err := a.cluster.Request(ctx, leader, a.To)
	a.askedIn = term
	a.next = time.Now().Add(askPause)
	// Another attempt that the deadline cut short would turn a refusal into an unknown outcome.
	deadline, limited := ctx.Deadline()
	a.lastTry = limited && deadline.Sub(a.next) < askPause+time.Since(began)
	switch answer {
	case Sent:
		a.electionsLeft--
		a.next = time.Now().Add(a.Settle)
		a.lastTry = !a.Insist || a.electionsLeft == 0
		fallthrough
	case Lost:
		a.inDoubt = true
		a.failure = err
	default:
		a.obstacle = err
	}
	if answer == Never || answer == Unready && !a.Insist {
		return true, a.giveUp(errNoElection)
	}
	return false, nil
}

// giveUp returns the error of a wish whose wait has ended for that cause.
func (a *asker) giveUp(cause error) error {
	if a.inDoubt {
		return Unknown(cmp.Or(a.failure, cause))
	}
	return callnotes.Refusal(a.obstacle)
}

func (a *asker) wrongWinner(leader string) error {
	switch {
	case !a.inDoubt:
		return callnotes.Refusal(command.ErrNotLeader)
	case a.To == "":
		return unknownError{fmt.Errorf("%s has given up leadership, but leads again", leader)}
	}
	return unknownError{fmt.Errorf("leadership has moved, but %s leads now, and not %s", leader, a.To)}
}
