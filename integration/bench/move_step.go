//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// step is a point in the protocol of a move (docs/adr/0040).
type step int

const (
	begun      step = iota // The target has logged the move, but no batch.
	copying                // The target has a part of the copy.
	catchingUp             // The target has the whole copy, and the source still owns the slots.
	released               // Neither shard owns the slots.
	owned                  // The target owns the slots, and the source has not logged that.
	done                   // The source has logged it, and deletes its copy.
	noStep
)

var stepNames = []string{"begun", "copying", "catching-up", "released", "owned", "done"}

// stepInStatus returns the step that the leaders report.
func stepInStatus(source *slots.ShardStatus, m *slots.Migration) step {
	switch releasing := len(source.Releases) > 0; {
	case m.Phase == slots.Copying && m.Bytes == 0:
		return begun
	case m.Phase == slots.Copying:
		return copying
	case m.Phase == slots.CatchingUp && !releasing:
		return catchingUp
	case m.Phase == slots.CatchingUp:
		return released
	case m.Phase == slots.Done && releasing:
		return owned
	case m.Phase == slots.Done:
		return done
	}
	return noStep
}

// breakpoint stops a move at a step by delaying the message that would end the step, and all later ones. Polling would
// miss the steps that last only milliseconds.
type breakpoint struct {
	hit    chan struct{} // receives a value when the move has stopped
	resume chan step     // lets it continue to the given step
	closed <-chan struct{}

	mu        sync.Mutex // held while the move is stopped
	at        step
	source    string // the id of the source
	copyBytes int64  // how much is copied before the step "copying"
	synced    uint64 // the export whose copy is complete
}

// set prepares the breakpoint for a new migration.
func (b *breakpoint) set(at step, source string, copyBytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.at, b.source, b.copyBytes = at, source, copyBytes
}

func (b *breakpoint) intercept(payload []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.at == noStep || b.stepEndedBy(payload) != b.at {
		return
	}
	select {
	case b.hit <- struct{}{}:
	case <-b.closed:
	}
	select {
	case b.at = <-b.resume:
	case <-b.closed:
	}
}

// stepEndedBy classifies a request for a batch, a batch or a report.
func (b *breakpoint) stepEndedBy(payload []byte) step {
	var m struct {
		Export uint64
		Batch  *slots.Batch
		Body   struct{ Report *slots.Report }
	}
	if line, _, _ := bytes.Cut(payload, []byte{'\n'}); json.Unmarshal(line, &m) != nil {
		return noStep
	}
	switch r := m.Body.Report; {
	case r != nil && r.Import != nil && r.Import.Source == b.source && r.Import.Owned():
		return owned
	case r != nil && r.Shard == b.source && !r.Owned.Has(0) && len(r.Releases) == 0:
		return done
	case m.Batch == nil && m.Export != 0 && m.Export == b.synced:
		return catchingUp
	case m.Batch == nil:
		return noStep
	case m.Batch.Final():
		return released
	case m.Batch.Synced:
		b.synced = m.Export
	}
	if m.Batch.Seq == 1 {
		return begun
	}
	if m.Batch.Bytes > b.copyBytes {
		return copying
	}
	return noStep
}
