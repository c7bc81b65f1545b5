// Package caller describes the client of a long read to those who work on it, also on other shards.
package caller

import "context"

// Presence says whether a client can still get its reply. Shards exchange the numbers, and a client's only rises.
type Presence uint8

const (
	// Present is a client that is connected.
	Present Presence = iota
	// Silent is one whose input has ended. It has most likely left, but it may have closed only its sending side.
	Silent
	// Gone is one whose connection has proved closed.
	Gone
)

// Caller is the client of a search that covers all shards. The zero Caller is unrestricted and always present.
type Caller struct {
	// DB is the database that the client has selected.
	DB int
	// If Restricted is set, the client may read only the keys that match one of the glob patterns in Readable.
	Restricted bool
	Readable   []string
	// Format and Wanted say which share the client needs. They are those of command.SearchReads.
	Format int
	Wanted []byte
	// Probe, if not nil, does not block, and may be called from any goroutine.
	Probe func() Presence
}

// Presence returns the result of Probe, or Gone once ctx has ended.
func (c Caller) Presence(ctx context.Context) Presence {
	switch {
	case ctx.Err() != nil:
		return Gone
	case c.Probe == nil:
		return Present
	}
	return c.Probe()
}

type key struct{}

// NewContext returns a context for the work on behalf of c.
func NewContext(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, key{}, c)
}

// FromContext returns the Caller of NewContext, or the zero one.
func FromContext(ctx context.Context) Caller {
	c, _ := ctx.Value(key{}).(Caller)
	return c
}
