// Package s3test has object stores with faults for tests: one in memory, which works in virtual time, and an S3 server
// on loopback in front of it.
package s3test

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// Op is a kind of request.
type Op string

// The requests.
const (
	Put    Op = "put"
	Get    Op = "get"
	List   Op = "list"
	Delete Op = "delete"
)

// Fault runs before each request and may block it. If it returns an error, so does the request, which has no effect
// unless the error is an Unanswered.
type Fault func(ctx context.Context, op Op, name string) error

// Unanswered is the error of a request that takes effect although it fails.
type Unanswered struct{}

func (Unanswered) Error() string { return "the answer was lost" }

// Memory is an objstore.Store. The zero value is empty and has no faults.
type Memory struct {
	mu       sync.Mutex
	objects  map[string][]byte
	fault    Fault
	requests int
}

// SetFault replaces the fault. Nil ends it.
func (m *Memory) SetFault(f Fault) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fault = f
}

// Requests counts the requests so far, including those that failed.
func (m *Memory) Requests() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.requests
}

// Names returns the sorted names that end with suffix. It is no request.
func (m *Memory) Names(suffix string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	names := slices.Sorted(maps.Keys(m.objects))
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) })
}

// Clone returns a store with the present objects, and no fault.
func (m *Memory) Clone() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Memory{objects: maps.Clone(m.objects)}
}

// Edit replaces an object with what change makes of a copy of it, or removes it if that is nil. It is no request.
func (m *Memory) Edit(name string, change func([]byte) []byte) {
	m.mu.Lock()
	data := bytes.Clone(m.objects[name])
	m.mu.Unlock()
	data = change(data)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[name] = data
	if data == nil {
		delete(m.objects, name)
	}
}

func (m *Memory) request(ctx context.Context, op Op, name string, effect func()) (err error) {
	m.mu.Lock()
	fault := m.fault
	m.requests++
	m.mu.Unlock()
	if err = ctx.Err(); err == nil && fault != nil {
		err = fault(ctx, op, name)
	}
	if err == nil || err == (Unanswered{}) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.objects == nil {
			m.objects = map[string][]byte{}
		}
		effect()
	}
	return err
}

// Put implements objstore.Store.
func (m *Memory) Put(ctx context.Context, name string, data []byte) error {
	return m.request(ctx, Put, name, func() { m.objects[name] = bytes.Clone(data) })
}

// Get implements objstore.Store.
func (m *Memory) Get(ctx context.Context, name string) (data []byte, err error) {
	found := false
	if err = m.request(ctx, Get, name, func() { data, found = m.objects[name] }); err == nil && !found {
		err = objstore.ErrNotFound
	}
	return bytes.Clone(data), err
}

// List implements objstore.Store.
func (m *Memory) List(ctx context.Context, folder string) (out []objstore.Object, err error) {
	err = m.request(ctx, List, folder, func() {
		for name, data := range m.objects {
			if strings.HasPrefix(name, folder) {
				out = append(out, objstore.Object{Name: name, Size: int64(len(data))})
			}
		}
	})
	return out, err
}

// Delete implements objstore.Store.
func (m *Memory) Delete(ctx context.Context, name string) error {
	return m.request(ctx, Delete, name, func() { delete(m.objects, name) })
}
