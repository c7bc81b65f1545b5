package store

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// Snapshots, copies and rollbacks keep former versions of a string, and later appends may start from any of those.
func TestAppendsLeaveEveryVersionAsItWas(t *testing.T) {
	type version struct {
		value Value
		want  string
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		first := strings.Repeat("a", random.IntN(BlobBytesMin/(1+random.IntN(60))))
		versions := []version{{RawValue(first), first}}
		for range 200 {
			from := versions[max(0, len(versions)-1-random.IntN(3))]
			more := strings.Repeat(string(rune('A'+random.IntN(26))), random.IntN(100))
			off := len(from.want)
			if random.IntN(10) == 0 {
				off = random.IntN(off + 1)
			}
			want := from.want[:off] + more + from.want[min(off+len(more), len(from.want)):]
			versions = append(versions, version{from.value.Share(1).Overwrite(off, []byte(more), 1), want})
		}
		for i, v := range versions {
			item, plain := NewItem("key", v.value, 0, 1), NewItem("key", RawValue(v.want), 0, 1)
			if v.value.Text() != v.want || item.Size() != plain.Size() {
				t.Fatalf("version %d, of %d bytes, has other bytes or another size than a plain string", i, len(v.want))
			}
			if len(v.want) > BlobBytesMin {
				continue
			}
			moved := item.relocated(strings.Clone).Value()
			if item.allocation().Bytes != plain.allocation().Bytes || moved.Text() != v.want {
				t.Fatalf("version %d, of %d bytes, does not move as a plain string does", i, len(v.want))
			}
		}
	}
}

func TestAppendsSeldomCopyTheString(t *testing.T) {
	const appends = 500
	v, copies := RawValue(strings.Repeat("a", 2*InlineBytesMax)), 0
	for range appends {
		before, _ := v.Flat()
		v = v.Overwrite(v.Len(), make([]byte, 50), 1)
		if after, _ := v.Flat(); &UnsafeBytes(before)[0] != &UnsafeBytes(after)[0] {
			copies++
		}
	}
	if copies > appends/10 {
		t.Errorf("%d appends have copied the string %d times", appends, copies)
	}
}
