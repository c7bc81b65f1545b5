package session

// Routing is what a proxy has said with REDOUBT LINK ROUTES. It never changes, but may be replaced.
type Routing struct {
	Mode RoutingMode
	// Splits is set if the proxy splits commands such as MGET by their slots.
	Splits bool
	// SlowPipelines is set if it has seen pipelines that would wait at each change of their shard.
	SlowPipelines bool
	// Tracks is set if the proxy carries RESP3 caches through shards. A proxy says so only for clients with a cache.
	Tracks bool
	// Seeds has the ids of the shards that the proxy would find after a restart.
	Seeds []string
}

// RoutingMode says what a routing proxy uses a connection for.
type RoutingMode uint8

const (
	// BelievesSharded means that the proxy has chosen this shard for each command.
	BelievesSharded RoutingMode = iota
	// BelievesPlain means that it knows of no shards, so its commands are refused if there are any.
	BelievesPlain
	// GathersEvents is BelievesSharded for a subscriber that gets published messages from another shard.
	GathersEvents
)

// Routes reports whether the client is behind a proxy that can route to shards. Any goroutine may call it.
func (s *Session) Routes() bool { return s.Shared.ProxyFor.Routing.Load() != nil }

// Proxied reports whether the connection is one of a proxy. Any goroutine may call it.
func (s *Session) Proxied() bool { return s.Shared.ProxyFor.Stated.Load() }

// WantsOnlyEvents reports whether published messages must pass the client by. Any goroutine may call it.
func (s *Session) WantsOnlyEvents() bool {
	routing := s.Shared.ProxyFor.Routing.Load()
	return routing != nil && routing.Mode == GathersEvents
}

// TakesMarks reports whether the client's proxy wants marks between the messages (docs/adr/0097). Any goroutine may
// call it.
func (s *Session) TakesMarks() bool { return s.Shared.ProxyFor.Marks.Load() }
