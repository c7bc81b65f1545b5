// Package objstore is the least that a folder and a bucket have in common: whole objects under names, and a list of
// those names. It needs no lock, conditional write or multipart upload. Package connect opens a store by its URL.
package objstore

import (
	"context"
	"errors"
)

// ObjectBytesMax limits an object, because it is held in memory.
const ObjectBytesMax = 256 << 20

// ErrNotFound is the error of Get for an object that does not exist.
var ErrNotFound = errors.New("no such object")

// Object is an entry of a listing.
type Object struct {
	Name string // relative to the store's root, with slashes
	Size int64
}

// Store holds objects. Its methods are safe for concurrent use, and return soon after their context ends.
type Store interface {
	// Put stores an object durably. A reader sees all of it or nothing. After an error it may exist or appear later.
	// The store may go on reading data after an error.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an object.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns all objects below a folder, whose name is empty or ends with a slash, in no particular order.
	List(ctx context.Context, folder string) ([]Object, error)
	// Delete removes an object. It succeeds if there is none.
	Delete(ctx context.Context, name string) error
}
