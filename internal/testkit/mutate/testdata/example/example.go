// Package example has decisions of which its test checks only some.
package example

import (
	"cmp"
	"log/slog"
)

func held(last, end uint64, forked bool) bool { return last <= end && !forked }

func first(log *slog.Logger, damage, err error) error {
	if err != nil {
		log.Warn("failed", "twice", damage != nil)
	}
	return cmp.Or(damage, err)
}

func sign(n int) string {
	switch {
	case n == 0:
		return "none"
	}
	return "some"
}

var rules = []func(a, b bool) bool{func(a, b bool) bool { return a || b }}
