package poison

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Cluster is what the leader needs to make an entry void.
type Cluster interface {
	// Members returns every node that may have applied the entry, whether it votes or not, including the leader.
	Members() []string
	// Ask calls Guard.Ask on a member.
	Ask(ctx context.Context, id string, index uint64, b Ballot) (Answer, error)
	// Retire removes members from the cluster for good.
	Retire(ids []string) error
	// Log commits a verdict. It fails only once the ballot's term is over.
	Log(Verdict) error
}

// ErrTryAgain marks a refusal that ends without the operator's help, once the members have got to the entry.
var ErrTryAgain = errors.New("try again")

// Void makes an entry void if every member proves that no client saw it. Members in retire that cannot are removed
// first. It may be interrupted anywhere and run again. Calls must not overlap, and each needs a higher ballot.
func Void(ctx context.Context, c Cluster, index uint64, b Ballot, retire []string) error {
	members := c.Members()
	for _, id := range retire {
		if !slices.Contains(members, id) {
			return fmt.Errorf("node %s is not a member", id)
		}
	}
	proven, unproven, err := survey(ctx, c, members, index, retire)
	if err != nil {
		return err
	}
	if err := c.Retire(unproven); err != nil {
		return err
	}
	for _, id := range proven {
		answer, err := c.Ask(ctx, id, index, b)
		if err == nil && answer != Unseen && answer != Voided {
			err = errors.New("it is no longer parked at the entry")
		}
		if err != nil {
			_ = c.Log(Verdict{Index: index, Ballot: b}) // The next term releases the others just as well.
			return fmt.Errorf("node %s: %w; %w", id, err, ErrTryAgain)
		}
	}
	return c.Log(Verdict{Index: index, Ballot: b, Void: true})
}

// survey asks for the proofs without promises, so that a refusal leaves everything as it was.
func survey(
	ctx context.Context, c Cluster, members []string, index uint64, retire []string,
) (proven, unproven []string, err error) {
	var trying, problems, missing []string
	for _, id := range members {
		answer, err := c.Ask(ctx, id, index, Ballot{})
		switch {
		case answer == Finished:
			return nil, nil, fmt.Errorf("node %s has finished entry %d, so clients may have seen it", id, index)
		case answer == Unseen || answer == Voided:
			proven = append(proven, id)
		case answer == Trying:
			trying = append(trying, id)
		case slices.Contains(retire, id):
			unproven = append(unproven, id)
		case err != nil:
			missing = append(missing, id)
			problems = append(problems, fmt.Sprintf("node %s cannot be asked (%v): start it if you can", id, err))
		default:
			missing = append(missing, id)
			problems = append(problems, fmt.Sprintf("node %s cannot prove that no client saw the entry", id))
		}
	}
	switch {
	case len(trying) > 0:
		return nil, nil, fmt.Errorf("node %s is not parked at entry %d yet; %w", trying[0], index, ErrTryAgain)
	case len(problems) == 0 && len(proven) > 0:
		return proven, unproven, nil
	case len(proven) == 0:
		return nil, nil, fmt.Errorf("no node can prove that no client saw entry %d", index)
	}
	return nil, nil, fmt.Errorf("%s; --retire-and-risk-writes %s gives up such a node, and the entry even if that node acknowledged it",
		strings.Join(problems, "; "), strings.Join(missing, ","))
}
