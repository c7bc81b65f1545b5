package clusterclient

import (
	"fmt"

	"github.com/redoubtdb/redoubt/cluster"
)

// MissingMajority returns a clause that says how many voters a node lacks, or "" if its status has a leader or enough
// voters to elect one. It speaks of that node alone, because the others may have a majority beyond a partition.
func MissingMajority(st *cluster.ClusterStatus) string {
	var voters, reached, able int
	for _, m := range st.Members {
		if m.Voter {
			voters++
		}
		if m.Voter && m.State != cluster.StateUnreachable {
			reached++
		}
		if m.CanVote() {
			able++
		}
	}
	if _, led := st.Leader(); led || voters == 0 || able >= st.Quorum {
		return ""
	}
	count := fmt.Sprintf("%d of %d voters", reached, voters)
	if able < reached {
		count += fmt.Sprintf(", of which %d can vote", able)
	}
	return fmt.Sprintf("no majority: node %s reaches %s, and a leader needs %d", st.NodeID, count, st.Quorum)
}

// NoLeaderError returns ErrNoLeader for a status without a leader, with its cause if the status shows one.
func NoLeaderError(st *cluster.ClusterStatus) error {
	if cause := MissingMajority(st); cause != "" {
		return fmt.Errorf("%w; %s", ErrNoLeader, cause)
	}
	return ErrNoLeader
}
