package server

import "context"

// spawn runs f on a goroutine that closeAll cancels and waits for. It must not be called once shutdown has begun.
func (s *server) spawn(f func(ctx context.Context)) { s.spawned.Go(func() { f(s.background) }) }
