package simtest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/simtest/internal/simdisk"
)

// election explains who could lead a term.
type election struct{ votes, configurations []string }

// noteVote records a vote that a process has sent. Only its address tells a candidate from its clone.
func (ck *checker) noteVote(voter string, req *raft.RequestVoteRequest) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	el := ck.elections[req.Term]
	el.votes = append(el.votes, fmt.Sprintf("%s voted for %s at %s", voter, req.ID, req.Addr))
	ck.elections[req.Term] = el
}

func (ck *checker) noteConfigurationLocked(author string, e *raft.Log) {
	if e.Type != raft.LogConfiguration {
		return
	}
	el := ck.elections[e.Term]
	el.configurations = append(el.configurations, fmt.Sprintf("%s logged the voters %v at index %d of term %d",
		author, simdisk.Voters(raft.DecodeConfiguration(e.Data)), e.Index, e.Term))
	ck.elections[e.Term] = el
}

// termViolationLocked reports a violation with the votes of its term, and the last configurations up to it.
func (ck *checker) termViolationLocked(term uint64, format string, args ...any) {
	const configurationsMax = 4
	var configurations []string
	for t := range term + 1 {
		configurations = append(configurations, ck.elections[t].configurations...)
	}
	configurations = configurations[max(0, len(configurations)-configurationsMax):]
	votes := ck.elections[term].votes
	if len(votes) == 0 {
		votes = []string{"nobody has sent a vote in that term"}
	}
	ck.violation("%s (%s)", fmt.Sprintf(format, args...), strings.Join(slices.Concat(votes, configurations), "; "))
}
