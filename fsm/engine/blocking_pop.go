package engine

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// This file has the helpers shared by blocking list and sorted set commands. The mechanism is in blocked.go.

// secondsArg converts a timeout in seconds to milliseconds, or returns Redis's error. Zero means forever.
func secondsArg(arg []byte) (millis int64, errText string) {
	// Workers send a whole number with every pop, which needs no arbitrary precision.
	if n, ok := command.ParseInt(arg); ok && 0 <= n && n <= math.MaxInt32 {
		return n * 1000, ""
	}
	s, ok := ParseLongDouble(store.UnsafeString(arg))
	if !ok {
		return 0, "ERR timeout is not a float or out of range"
	}
	f, _ := s.Float64()
	if f = math.Ceil(f * 1000); f < 0 || f >= math.MaxInt64 { // Redis 7.0 has one error for both
		return 0, "ERR timeout is negative"
	}
	return int64(f), ""
}

// CheckTimeout validates a timeout. On failure it replies with an error and returns false.
func CheckTimeout(arg []byte, r command.Reply) (ok bool) {
	_, errText := secondsArg(arg)
	if errText != "" {
		r.Error(errText)
	}
	return errText == ""
}

// TimeoutLast is the command.Spec.Timeout of a command whose last argument is the timeout.
func TimeoutLast(args [][]byte) (millis int64, ok bool) { return TimeoutOf(args[len(args)-1]) }

// TimeoutFirst is the command.Spec.Timeout of a command whose first argument is the timeout.
func TimeoutFirst(args [][]byte) (millis int64, ok bool) { return TimeoutOf(args[1]) }

// TimeoutOf converts a timeout argument from seconds to milliseconds.
func TimeoutOf(arg []byte) (millis int64, ok bool) {
	millis, errText := secondsArg(arg)
	return millis, errText == ""
}

// KeysToTry returns the keys that this attempt should examine. The first attempt examines all. A retry examines only
// the ready key, and only if it has kind k, so that a blocked call keeps waiting instead of failing with WRONGTYPE.
func (tx *Tx) KeysToTry(keys [][]byte, k store.Kind) [][]byte {
	switch tx.Attempt {
	case AttemptRetry:
		i := slices.IndexFunc(keys, func(key []byte) bool { return string(key) == tx.Ready })
		if it := tx.Peek(keys[i]); it != nil && it.Kind() == k {
			return keys[i : i+1]
		}
		return nil
	case AttemptTimeout:
		return nil
	}
	return keys
}

// PopFirstOrWait implements BLPOP and similar commands. It calls pop for the first key that exists, or blocks.
func PopFirstOrWait[T store.Collection](
	tx *Tx, c *command.Call, k store.Kind, r command.Reply, pop func(key []byte, it *store.Item, from T),
) {
	last := len(c.Args) - 1
	if !CheckTimeout(c.Args[last], r) {
		return
	}
	keys := c.Args[1:last]
	for _, key := range tx.KeysToTry(keys, k) {
		it, from, ok := Find[T](tx, key, r)
		if !ok {
			return
		}
		if it != nil {
			pop(key, it, from)
			return
		}
	}
	tx.Wait(c, keys, r, r.NullArray)
}
