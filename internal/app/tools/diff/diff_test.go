package diff

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/dataset"
)

// oneKey is a running server whose only key depends on the time since its start. Its scan repeats the key.
type oneKey struct {
	dataset.Dataset
	start time.Time
	value func(time.Duration) (content.Value, error)
}

func (oneKey) Info() dataset.Info                       { return dataset.Info{Running: true} }
func (oneKey) Advance(int64) error                      { return nil }
func (oneKey) Databases(context.Context) ([]int, error) { return []int{0}, nil }

func (oneKey) Scan(_ context.Context, _ int, use func([]string) error) error {
	return use([]string{"k", "k"})
}

func (s oneKey) Read(context.Context, int, []string) ([]content.Value, error) {
	v, err := s.value(time.Since(s.start))
	return []content.Value{v}, err
}

func TestKeysThatChangeMeanwhile(t *testing.T) {
	changesUntil := func(end, final time.Duration) func(time.Duration) (content.Value, error) {
		return func(age time.Duration) (content.Value, error) {
			return content.Value{Type: "string", ExpireAt: int64(final + max(end-age, 0))}, nil
		}
	}
	lags := func(age time.Duration) (v content.Value, _ error) {
		if age > 900*time.Millisecond {
			v.Type = "string"
		}
		return v, nil
	}
	always := func(v content.Value, err error) func(time.Duration) (content.Value, error) {
		return func(time.Duration) (content.Value, error) { return v, err }
	}
	for name, s := range map[string]struct {
		b      func(time.Duration) (content.Value, error)
		counts Counts
		result Verdict
	}{
		"lags":              {lags, Counts{Equal: 1}, Equal},
		"settles equal":     {changesUntil(3*time.Second, 0), Counts{Equal: 1}, Equal},
		"settles different": {changesUntil(3*time.Second, 1), Counts{Different: 1}, Different},
		"never settles":     {changesUntil(time.Hour, 0), Counts{NotCompared: 1}, Incomplete},
		"is missing":        {always(content.Value{}, nil), Counts{OnlyInA: 1}, Different},
		"is refused":        {always(content.Value{Err: errors.New("NOPERM")}, nil), Counts{NotCompared: 1}, Incomplete},
		"loses its server":  {always(content.Value{}, errors.New("EOF")), Counts{}, Incomplete},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, b := oneKey{start: time.Now(), value: changesUntil(0, 0)}, oneKey{start: time.Now(), value: s.b}
			if r := Run(t.Context(), a, b, Options{Settle: time.Second}); r.Counts != s.counts || r.Result != s.result {
				t.Errorf("a key that %s: %+v", name, r)
			}
		})
	}
}
