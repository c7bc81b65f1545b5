package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

var clockKinds = []*Kind{{Name: "clock-jump", JumpsClocks: true, inject: clockJump}}

// Half of the jumps model a poorly synchronized clock, and half an operator's mistake.
const (
	jumpSmall = 500 * time.Millisecond
	jumpLarge = 60 * time.Second
)

// clockJump offsets the clock of the leader, of any one node, or of all nodes by different amounts. A restart resets a
// node's offset.
func clockJump(ctx context.Context, f *Fault) (string, error) {
	victims, err := oneOf(theLeader, anyOne, all)(ctx, f.c, f.r)
	if err != nil {
		return "", err
	}
	what := ""
	for _, n := range victims {
		by, p := jump(f.r), n.current()
		what += fmt.Sprintf(" %s by %s", n.ID, by)
		f.onEnd(func() error {
			if !p.running() {
				return nil
			}
			return n.setClock(0)
		})
		if err := n.setClock(by); err != nil {
			return what, err
		}
	}
	return what[1:], nil
}

func jump(r *rand.Rand) time.Duration {
	most := jumpSmall
	if r.IntN(2) == 0 {
		most = jumpLarge
	}
	return (time.Duration(r.Int64N(2*int64(most))) - most).Round(time.Millisecond)
}

func (n *Node) setClock(by time.Duration) error {
	_, err := n.Do("DEBUG", "CLOCK-OFFSET", strconv.FormatInt(by.Milliseconds(), 10))
	if err != nil && by == 0 && strings.Contains(err.Error(), "MISCONF") {
		return nil // A full disk has stopped the node, and the restart will reset its clock.
	}
	return err
}
