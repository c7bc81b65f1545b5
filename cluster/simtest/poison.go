package simtest

import (
	"bytes"
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/poison"
)

// ErrPoisoned is the Fatal of a member that died while applying an entry; see Member.DieOn.
var ErrPoisoned = errors.New("simulated process: killed while applying an entry")

// DieOn makes the member's processes die while they apply an entry that contains text. An empty text ends that.
func (m *Member) DieOn(text string) { store(&m.mu, &m.diesOn, text) }

// applyMark implements cluster.ApplyProgress. The word survives a death by DieOn. Every other crash is a power cut.
type applyMark struct {
	left  uint64
	check atomic.Pointer[func(word uint64)]
}

// ApplyProgress offers the disk's word to its node.
func (d *Disk) ApplyProgress() cluster.ApplyProgress { return &d.applyMark }

func (p *applyMark) Load() uint64 { return p.left }
func (p *applyMark) Reset() error { p.left = 0; return nil }

func (p *applyMark) Store(word uint64) error {
	if check := p.check.Load(); check != nil {
		(*check)(word)
	}
	return nil
}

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
		m.disk.applyMark.left = word
	}
}

// CutPower loses what only the kernel's cache had of the member's disk. The member must be down.
func (m *Member) CutPower() { m.Disk().applyMark.left = 0 }
