package pitr

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func verified(t *testing.T, store *s3test.Memory) Verification {
	t.Helper()
	all, err := sourceOf(t, store).Verify(t.Context(), false)
	testenv.Must(t, err)
	return all[0]
}

func TestVerify(t *testing.T) {
	n, store, ctx := newNode(firstID), &s3test.Memory{}, t.Context()
	for range 6 {
		n.Do("INCR n")
	}
	// No replay needs the segment with entry 4 alone.
	newHistory(t, store, n).base(1).segment(1, 3).segment(3, 5).segment(3, 4).base(5).segment(5, 8)
	if v := verified(t, store); len(v.Problems) > 0 || v.Entries != 7 || v.Bases != 2 || v.Compared != 1 ||
		len(v.Works) != 1 {
		t.Errorf("%+v", v)
	}
	objects, err := store.List(ctx, "")
	testenv.Must(t, err)
	for _, o := range objects {
		damaged := store.Clone()
		data, err := damaged.Get(ctx, o.Name)
		testenv.Must(t, err)
		data = slices.Clone(data)
		data[len(data)/2] ^= 1
		testenv.Must(t, errors.Join(damaged.Delete(ctx, o.Name), damaged.Put(ctx, o.Name, data)))
		v := verified(t, damaged)
		if len(v.Problems) != 1 || !strings.Contains(v.Problems[0], o.Name) || len(v.Works) == 0 {
			t.Errorf("damage in %s: %+v", o.Name, v)
		}
		// A search goes on from the next base.
		found, err := sourceOf(t, damaged).Search(ctx, Query{})
		testenv.Must(t, err)
		if found.Total == 0 || found.Total < 6 && len(found.Warnings) == 0 {
			t.Errorf("damage in %s: %+v", o.Name, found)
		}
	}
	s, down := sourceOf(t, store), errors.New("down")
	store.SetFault(func(context.Context, s3test.Op, string) error { return down })
	if _, err := s.Verify(ctx, false); !errors.Is(err, down) {
		t.Errorf("a bucket that is down: %v", err)
	}
}

func TestVerifyNoticesWhatIsMissingOrDifferent(t *testing.T) {
	n := newNode(firstID)
	other := n.Copy(2)
	for range 3 {
		n.Do("INCR n")
		other.Do("INCRBY n 2")
	}
	for want, write := range map[string]func(history){
		"a gap between":      func(h history) { h.segment(1, 3).segment(4, 5).base(5) },
		"entry 4 is missing": func(h history) { h.segment(1, 3).segment(4, 5) },
		"does not arrive": func(h history) {
			state, _ := other.Snapshot()
			_, err := h.segment(1, 5).PutBase(t.Context(), h.point(5), state.Write)
			testenv.Must(t, err)
		},
	} {
		store := &s3test.Memory{}
		write(newHistory(t, store, n).base(1))
		testenv.Contains(t, strings.Join(verified(t, store).Problems, "\n"), want)
	}
}
