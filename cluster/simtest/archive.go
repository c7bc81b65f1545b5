package simtest

import (
	"context"
	"errors"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// mortalStore keeps a killed process from changing the archive. Its goroutines run on for a moment, with a disk that
// forgets, so a sole voter would commit and upload entries that no real process could have stored.
type mortalStore struct {
	objstore.Store
	p *process
}

var errKilled = errors.New("the process was killed")

func (s mortalStore) Put(ctx context.Context, name string, data []byte) error {
	if s.p.killed() {
		return errKilled
	}
	return s.Store.Put(ctx, name, data)
}

func (s mortalStore) Delete(ctx context.Context, name string) error {
	if s.p.killed() {
		return errKilled
	}
	return s.Store.Delete(ctx, name)
}
