package store

import (
	"errors"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
)

// A message of a producer takes four bytes of a payload, and fifty times that in memory.
func TestProducersStopAtTheLimit(t *testing.T) {
	const messages = 10_000
	producers := rdb.Producers{Seconds: 100, Messages: messages, All: []rdb.Producer{
		{Name: "p", Messages: slices.Repeat([]rdb.Message{{IID: "i"}}, messages)},
	}}
	emptyStream := make([]byte, 10)
	for _, typ := range []rdb.Type{rdb.Stream, rdb.StreamProducers, rdb.StreamReleased} {
		payload := []byte(rdbtest.Seal(producers.Append(append([]byte{byte(typ)}, emptyStream...)), 14))
		for limit, want := range map[int]error{0: nil, 4 << 20: nil, 10 * len(payload): rdb.ErrValueTooLarge} {
			var r rdb.Reader
			r.OpenNewerPayload(payload)
			_, _ = r.Value() // r.Err has the error.
			r.LimitValues(limit)
			ReadRDB(&r, 0, ByRedisRules)
			if !errors.Is(r.Err(), want) {
				t.Errorf("type %d with a limit of %d: %v, want %v", typ, limit, r.Err(), want)
			}
		}
	}
}
