// Package quietredis turns off the log of go-redis in the tests that import it.
package quietredis

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// go-redis would log the errors that it also returns.
func init() { redis.SetLogger(quiet{}) }

type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}
