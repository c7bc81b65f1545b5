package clusterclient

import (
	"fmt"

	"github.com/redoubtdb/redoubt/cluster"
)

// WhyOutside describes the status of a node that is in no cluster.
func WhyOutside(st *cluster.ClusterStatus) string {
	return fmt.Sprintf("node %s is not in a cluster yet%s", st.NodeID, joinFailure(st))
}

// joinFailure ends a sentence with the node's reason. A node that has just started gives none.
func joinFailure(st *cluster.ClusterStatus) string {
	if st.JoinFailure == "" {
		return ""
	}
	return ": " + st.JoinFailure
}

// OutsideError is the error of a command that needs a cluster, for the status of the node at addr, which is in none.
func OutsideError(addr string, st *cluster.ClusterStatus) error {
	return fmt.Errorf("the node at %s is not in a cluster%s", addr, joinFailure(st))
}
