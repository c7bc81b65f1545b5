package stats

import (
	"testing"
	"time"
)

func TestLatencyBuckets(t *testing.T) {
	for i := range Buckets {
		upper := bucketBound(i)
		if got := histBucket(upper); got != i {
			t.Fatalf("bucket %d ends at %d, which is in bucket %d", i, upper, got)
		}
		if i+1 < Buckets {
			if got := histBucket(upper + 1); got != i+1 {
				t.Fatalf("after bucket %d (%d) comes %d", i, upper, got)
			}
		}
	}
	for _, d := range []time.Duration{-1, 0, 1} {
		if got := histBucket(d); got != 0 {
			t.Errorf("%d is in bucket %d", d, got)
		}
	}
	if got := histBucket(1<<63 - 1); got != Buckets-1 {
		t.Error(got)
	}
}

func TestPercentiles(t *testing.T) {
	var h Histogram
	if p := h.Percentiles([]float64{50}); p != nil {
		t.Error(p)
	}
	for i := range 1000 {
		h.Record(time.Duration(i+1) * time.Microsecond)
	}
	for i, p := range h.Percentiles([]float64{99, 50, 0, 100}) {
		want := []time.Duration{990, 500, 1, 1000}[i] * time.Microsecond
		if p < want || p > want+want/histSubs {
			t.Errorf("%d: %s, want about %s", i, p, want)
		}
	}
}

func TestRate(t *testing.T) {
	var r Rate
	const step = int64(100 * time.Millisecond)
	for i := range int64(2 * rateSamples) {
		r.Sample(i*10, 1+i*step)
	}
	if got := r.PerSecond(); got != 100 {
		t.Error(got)
	}
	r.Sample(0, 1+2*rateSamples*step) // the counter was reset
	if got := r.PerSecond(); got <= 90 || got >= 100 {
		t.Error(got)
	}
}
