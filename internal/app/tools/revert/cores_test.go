package revert

import (
	"context"
	"errors"
	"slices"
	"testing"
)

// A part that is missing without an error would be keys that a revert passes over in silence.
func TestShareGivesAllPartsOrAnError(t *testing.T) {
	readers := make([]struct{}, 3)
	errNegative := errors.New("negative")
	twice := func(_ struct{}, n int) ([]int, error) {
		if n < 0 {
			return nil, errNegative
		}
		return []int{n, n}, nil
	}
	got, err := share(t.Context(), readers, []int{1, 2, 3, 4}, twice)
	if err != nil || !slices.Equal(got, []int{1, 1, 2, 2, 3, 3, 4, 4}) {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := share(t.Context(), readers, []int{1, 2, 3, 4, -5}, twice); !errors.Is(err, errNegative) {
		t.Errorf("a part has failed, and the error is %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := share(ctx, readers, []int{1}, twice); !errors.Is(err, context.Canceled) {
		t.Errorf("the run was interrupted, and the error is %v", err)
	}
}
