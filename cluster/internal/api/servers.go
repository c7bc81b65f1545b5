package api

import (
	"iter"

	"github.com/hashicorp/raft"
)

// CountVoters counts the servers that vote.
func CountVoters(servers []raft.Server) (voters int) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters
}

// FindServer returns the server with an ID.
func FindServer(servers []raft.Server, id string) (raft.Server, bool) {
	for _, s := range servers {
		if string(s.ID) == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// Others iterates over the servers except self.
func Others(servers []raft.Server, self string) iter.Seq[raft.Server] {
	return func(yield func(raft.Server) bool) {
		for _, s := range servers {
			if string(s.ID) != self && !yield(s) {
				return
			}
		}
	}
}
