package shard

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// remoteWrite is a command that one shard asks another to execute. Each request has a new random ID.
type remoteWrite struct {
	ID   uint64   `json:"id"`
	DB   int      `json:"db"`
	Args [][]byte `json:"args"`
}

// handleWrite returns an error only if the write has certainly had no effect, and false if its outcome is unknown.
func (m *Manager) handleWrite(_ context.Context, r request[remoteWrite]) (applied bool, err error) {
	w := &r.Body
	if !m.writeIDs.add(w.ID) {
		return false, nil
	}
	if m.machine.Slots() == nil || w.DB < 0 || w.DB >= m.machine.Databases() || len(w.Args) == 0 {
		return false, errors.New("the write is not valid in this cluster")
	}
	reply := &errorReply{Reply: command.Discard}
	p := command.NewProposal(reply)
	p.AddCall(w.DB, w.Args)
	m.node.Propose(p)
	<-p.Done
	switch p.Outcome {
	case command.Refused:
		return false, p.Err
	case command.Unknown:
		return false, nil
	}
	if code, _, _ := strings.Cut(reply.text, " "); code == "MOVED" || code == "TRYAGAIN" || code == "CLUSTERDOWN" {
		return false, errors.New(reply.text)
	}
	return reply.text == "", nil // After any other error a script may have done a part of its work.
}

// errorReply keeps only the text of an error.
type errorReply struct {
	command.Reply
	text string
}

func (r *errorReply) Error(text string) { r.text = text }

const recentIDsMax = 256

// recentIDs recognizes a request that is delivered twice.
type recentIDs struct {
	mu  sync.Mutex
	ids []uint64
}

// add reports whether the id is new.
func (r *recentIDs) add(id uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.ids, id) {
		return false
	}
	r.ids = append(r.ids[max(0, len(r.ids)+1-recentIDsMax):], id)
	return true
}
