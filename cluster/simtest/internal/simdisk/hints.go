package simdisk

import (
	"bytes"
	"encoding/json"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
)

// LoadProgress, SaveProgress, Committed and SaveCommitted keep hints as package storage does. They are never slow.
func (d *Disk) LoadProgress(v any) error {
	if saved := load(&d.mu, &d.hints.progress); saved != nil {
		return json.Unmarshal(saved, v)
	}
	return nil
}

func (d *Disk) SaveProgress(v any) error {
	encoded, err := json.Marshal(v)
	if err == nil {
		store(&d.mu, &d.hints.progress, encoded)
	}
	return err
}

func (d *Disk) Committed() uint64 { return load(&d.mu, &d.hints.committed) }

func (d *Disk) SaveCommitted(index uint64) error {
	store(&d.mu, &d.hints.committed, index)
	return nil
}

// RoutingTable returns what SaveRoutingTable has stored.
func (d *Disk) RoutingTable() []byte { return load(&d.mu, &d.hints.routingTable) }

// SaveRoutingTable stores a shard's view of the others.
func (d *Disk) SaveRoutingTable(table []byte) error {
	table = bytes.Clone(table)
	return d.write("the routing table", func(d *Disk) error { d.hints.routingTable = table; return nil })
}

// applyMark implements poison.Progress. A crash is a power cut that loses the word; see LeaveApplyMark.
type applyMark struct {
	left   uint64
	failed atomic.Bool
	check  atomic.Pointer[func(word uint64)]
}

// ApplyProgress offers the disk's word to its node.
func (d *Disk) ApplyProgress() poison.Progress { return &d.applyMark }

func (p *applyMark) Load() uint64 { return p.left }

func (p *applyMark) Reset() error { p.left = 0; return nil }

func (p *applyMark) Store(word uint64) error {
	if check := p.check.Load(); check != nil {
		(*check)(word)
	}
	if p.failed.Load() {
		return ErrDisk
	}
	return nil
}

// OnApplyMark makes the node call check whenever it stores its progress in applying the log.
func (d *Disk) OnApplyMark(check func(word uint64)) { d.applyMark.check.Store(&check) }

// LeaveApplyMark sets the word that the next process finds. No process may be running.
func (d *Disk) LeaveApplyMark(word uint64) { d.applyMark.left = word }
