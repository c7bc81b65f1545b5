package diff

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/dataset"
)

// databases is a dataset at rest, which has the type of each key. Its scan repeats the keys.
type databases struct {
	dataset.Dataset
	types [4]map[string]string
}

var keyNames = []string{"a", "b", "c"}

func randomDatabases(rng *rand.Rand) (d databases) {
	for db := range d.types {
		d.types[db] = map[string]string{}
		for _, key := range keyNames {
			d.types[db][key] = []string{"", "", "string", "list"}[rng.IntN(4)]
		}
	}
	return d
}

func (databases) Info() dataset.Info  { return dataset.Info{} }
func (databases) Advance(int64) error { return nil }

func (d databases) keys(db int) []string {
	return slices.DeleteFunc(slices.Clone(keyNames), func(key string) bool { return d.types[db][key] == "" })
}

func (d databases) Databases(context.Context) (used []int, _ error) {
	for db := range d.types {
		if len(d.keys(db)) > 0 {
			used = append(used, db)
		}
	}
	return used, nil
}

func (d databases) Scan(_ context.Context, db int, use func([]string) error) error {
	return use(slices.Repeat(d.keys(db), 2))
}

func (d databases) Read(_ context.Context, db int, keys []string) (values []content.Value, _ error) {
	for _, key := range keys {
		values = append(values, content.Value{Type: d.types[db][key]})
	}
	return values, nil
}

func countDirectly(a, b databases) (c Counts) {
	for db := range a.types {
		for _, key := range keyNames {
			switch inA, inB := a.types[db][key], b.types[db][key]; {
			case inA == "" && inB == "":
			case inA == "":
				c.OnlyInB++
			case inB == "":
				c.OnlyInA++
			case inA != inB:
				c.Different++
			default:
				c.Equal++
			}
		}
	}
	return c
}

// The databases use the same names, which stand for other keys in each.
func TestEachKeyOfEachDatabaseCountsOnce(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		a, b := randomDatabases(rng), randomDatabases(rng)
		r, want := Run(t.Context(), a, b, Options{}), countDirectly(a, b)
		if r.Counts != want || len(r.Keys) != want.Differences() || (r.Result == Equal) != (want.Differences() == 0) {
			t.Fatalf("seed %d: got %+v, want %+v", seed, r, want)
		}
	}
}
