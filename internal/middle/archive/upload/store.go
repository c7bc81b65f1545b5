package upload

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

const (
	// A request may take requestTimeout, and an upload also as long as it needs at slowBytesPerSecond.
	requestTimeout     = 30 * time.Second
	slowBytesPerSecond = 64 << 10
	// readTimeout is for listings and downloads, whose size is not known.
	readTimeout = 10 * time.Minute
)

// meteredStore counts requests and gives each a deadline.
type meteredStore struct {
	store                      objstore.Store
	requests, failures, stored atomic.Uint64
}

func (m *meteredStore) do(ctx context.Context, limit time.Duration, request func(context.Context) error) error {
	timed, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m.requests.Add(1)
	err := request(timed)
	if err != nil && ctx.Err() == nil && !errors.Is(err, objstore.ErrNotFound) {
		m.failures.Add(1)
	}
	return err
}

func (m *meteredStore) Put(ctx context.Context, name string, data []byte) error {
	limit := requestTimeout + time.Duration(len(data)/slowBytesPerSecond)*time.Second
	err := m.do(ctx, limit, func(ctx context.Context) error { return m.store.Put(ctx, name, data) })
	if err == nil {
		m.stored.Add(uint64(len(data)))
	}
	return err
}

func (m *meteredStore) Get(ctx context.Context, name string) (data []byte, err error) {
	err = m.do(ctx, readTimeout, func(ctx context.Context) error { data, err = m.store.Get(ctx, name); return err })
	return data, err
}

func (m *meteredStore) List(ctx context.Context, folder string) (all []objstore.Object, err error) {
	err = m.do(ctx, readTimeout, func(ctx context.Context) error { all, err = m.store.List(ctx, folder); return err })
	return all, err
}

func (m *meteredStore) Delete(ctx context.Context, name string) error {
	return m.do(ctx, requestTimeout, func(ctx context.Context) error { return m.store.Delete(ctx, name) })
}

const (
	// partAttemptsMax is how often a part of a base is tried. Giving up early frees the snapshot's memory, but a base
	// of a thousand parts must get past a few errors.
	partAttemptsMax = 5
	// A part that takes longer than burdenPatience is given up if the node needs that memory.
	burdenPatience = 5 * time.Second
)

var errBurden = errors.New("the store is slow, and the node has no memory to keep the snapshot any longer")

// partStore stores the parts of a snapshot.
type partStore struct {
	objstore.Store
	of Snapshot
}

func (p partStore) Put(ctx context.Context, name string, data []byte) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watcher.Go(func() {
		for sleep(ctx, burdenPatience); ctx.Err() == nil; sleep(ctx, backoffMin) {
			if p.of.Burdens != nil && p.of.Burdens() {
				cancel(errBurden)
			}
		}
	})
	var retry backoff
	for attempt := 1; ; attempt++ {
		err := p.Store.Put(ctx, name, data)
		if err != nil && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err == nil || attempt == partAttemptsMax {
			return err
		}
		sleep(ctx, retry.next())
	}
}
