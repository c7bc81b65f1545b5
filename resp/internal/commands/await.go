package commands

import "github.com/redoubtdb/redoubt/resp/internal/clients/session"

// Await returns the result of work that reads all data and cannot be interrupted. If the connection is closed first, it
// returns session.ErrKilled and leaves the work to end by itself, so that the work cannot delay a shutdown.
func Await[T any](s *session.Session, work func() T) (result T, err error) {
	done := make(chan T, 1)
	go func() { done <- work() }()
	select {
	case result = <-done:
		return result, nil
	case <-s.Ctx.Done():
		return result, session.ErrKilled
	}
}
