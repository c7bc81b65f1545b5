package simtest

import (
	"fmt"
	"time"
)

const pollInterval = time.Millisecond

// WaitFor waits until cond holds, in virtual time.
func (s *Sim) WaitFor(what string, limit time.Duration, cond func() bool) {
	s.T.Helper()
	for end := time.Now().Add(limit); !cond(); time.Sleep(pollInterval) {
		if time.Now().After(end) {
			s.T.Fatalf("%s: not within %s\n%s", what, limit, s.describe())
		}
	}
}

// electionLimit is longer than any election may take once a majority is up and connected.
const electionLimit = 15 * time.Second

// WaitLeader waits until a member serves as the leader.
func (s *Sim) WaitLeader() *Member {
	s.T.Helper()
	var l *Member
	s.WaitFor("a leader", electionLimit, func() bool { l = s.Leader(); return l != nil })
	return l
}

// WaitOtherLeader waits until a member other than m serves as the leader.
func (s *Sim) WaitOtherLeader(m *Member) *Member {
	s.T.Helper()
	var l *Member
	s.WaitFor("a leader other than "+m.ID, electionLimit, func() bool { l = s.Leader(); return l != nil && l != m })
	return l
}

// WaitVoters waits until a leader serves and every running member counts n voters.
func (s *Sim) WaitVoters(n int) {
	s.T.Helper()
	s.WaitFor(fmt.Sprintf("%d voters", n), 30*time.Second, func() bool {
		for _, m := range s.Up() {
			if v := m.voters(); v >= 0 && v != n {
				return false
			}
		}
		return s.Leader() != nil
	})
}

// voters returns the number of voters that m knows of, or -1 if it is down or removed.
func (m *Member) voters() int {
	n := m.Node()
	if n == nil || n.Removed() {
		return -1
	}
	voters, _ := n.Suffrage()
	return voters
}

// convergeLimit is how long healed nodes may take to agree.
const convergeLimit = 60 * time.Second

// WaitConverged waits until all running members have applied the same log, and requires equal digests.
func (s *Sim) WaitConverged() {
	s.T.Helper()
	for range 20 {
		s.WaitFor("equal applied indexes", convergeLimit, func() bool { _, ok := s.sameIndex(); return ok })
		time.Sleep(50 * time.Millisecond)
		before, ok := s.sameIndex()
		if !ok {
			continue
		}
		digests := map[string][]string{}
		for _, m := range s.Up() {
			d := m.Node().Machine().Digest()
			digests[d] = append(digests[d], m.ID)
		}
		if after, ok := s.sameIndex(); !ok || after != before {
			continue
		}
		if len(digests) != 1 {
			s.T.Fatalf("replicas at index %d differ: %v", before, digests)
		}
		return
	}
	s.T.Fatal("the log does not come to rest\n" + s.describe())
}

func (s *Sim) sameIndex() (uint64, bool) {
	var index uint64
	for _, m := range s.Up() {
		n := m.Node()
		if n == nil || n.Removed() {
			continue
		}
		i := n.Machine().Index()
		if i == 0 || index != 0 && i != index {
			return 0, false
		}
		index = i
	}
	return index, index != 0
}

// describe formats the state of every member for failure messages.
func (s *Sim) describe() string {
	out := fmt.Sprintf("at %s:\n", time.Now().UTC().Format("15:04:05.000"))
	for _, m := range s.Members() {
		if n := m.Node(); n != nil {
			out += fmt.Sprintf("  %s %+v serving=%v voters=%v\n", m.ID, n.Status(), n.Leading(), n.Voters())
		} else {
			out += fmt.Sprintf("  %s is down (%v)\n", m.ID, m.Fatal())
		}
	}
	return out
}
