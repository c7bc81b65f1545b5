package simtest

import (
	"bytes"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
)

// ErrPoisoned is the Fatal of a member that died while applying an entry; see Member.DieOn.
var ErrPoisoned = errors.New("simulated process: killed while applying an entry")

// DieOn makes the member's processes die while they apply an entry that contains text. An empty text ends that.
func (m *Member) DieOn(text string) { store(&m.mu, &m.diesOn, text) }

// checkPoison kills the process if it begins to apply an entry that its member dies on. The state machine is locked.
func (p *process) checkPoison(word uint64) {
	m := p.m
	index, running := poison.Running(word)
	text := load(&m.mu, &m.diesOn)
	var l raft.Log
	if !running || text == "" || p.disk.Log().GetLog(index, &l) != nil || !bytes.Contains(l.Data, []byte(text)) {
		return
	}
	if poison.IsVoid(p.disk.Stable(), index) {
		return // its stand-in is applied
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.proc == p {
		m.fatal = ErrPoisoned
		m.crashLocked()
		m.disk.LeaveApplyMark(word)
	}
}

// CutPower loses what only the kernel's cache had of the member's disk. The member must be down.
func (m *Member) CutPower() { m.Disk().LeaveApplyMark(0) }
