package adminhttp

import (
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestConsoleHasRoomAgain(t *testing.T) {
	logins, downloads := sessions{open: map[string]*session{}}, backups{waiting: map[string]*download{}}
	for _, c := range []struct {
		limit   int
		refusal error
		begin   func() (string, error)
		end     func(token string)
	}{
		{sessionsMax, errSessions, func() (string, error) { return logins.begin(credentials{}, time.Now()) }, logins.end},
		{backupsMax, errBackups, func() (string, error) { return downloads.put(&download{}) }, func(token string) { downloads.take(token) }},
	} {
		for range 2 {
			var tokens []string
			for range c.limit {
				token, err := c.begin()
				testenv.Must(t, err)
				tokens = append(tokens, token)
			}
			if _, err := c.begin(); !errors.Is(err, c.refusal) {
				t.Errorf("%v, want %v", err, c.refusal)
			}
			for _, token := range tokens {
				c.end(token)
			}
		}
	}
}
