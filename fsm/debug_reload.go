package fsm

import (
	"bytes"
	"errors"
)

var errReload = errors.New("the state that was read back from a snapshot differs")

// Reload implements DEBUG RELOAD. It restores an in-memory snapshot into a scratch machine and checks that this machine
// writes the same snapshot. The live state is not replaced.
func (m *machine) Reload() error {
	var written, again bytes.Buffer
	if _, err := m.Snapshot().WriteTo(&written); err != nil {
		return err
	}
	other := newMachine()
	if err := other.Restore(bytes.NewReader(written.Bytes())); err != nil {
		return err
	}
	if _, err := other.Snapshot().WriteTo(&again); err != nil {
		return err
	}
	if !bytes.Equal(written.Bytes(), again.Bytes()) {
		return errReload
	}
	return nil
}
