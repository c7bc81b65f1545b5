package recovery

import "slices"

// voter is a member that can vote, but not for the members that have committed other entries.
type voter struct {
	id     string
	forked []string
}

// mostVotes returns the largest group of voters that would vote for one of them.
func mostVotes(voters []voter) (most []string) {
	for _, candidate := range voters {
		var votes []string
		for _, v := range voters {
			if !slices.Contains(v.forked, candidate.id) {
				votes = append(votes, v.id)
			}
		}
		if len(votes) > len(most) {
			most = votes
		}
	}
	return most
}
