package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// fakeShard has records that do not change. Each read takes delay, and returns up to two.
type fakeShard struct {
	name     string
	shards   []string
	records  []Record
	created  uint64 // the time of the feed's creation
	dropped  uint64 // the time of the last record that was dropped
	delay    time.Duration
	down     bool
	identity string
}

func (s *fakeShard) info(ctx context.Context) (info, error) {
	if s.down {
		return info{}, retry.NotYet(errors.New("down"))
	}
	in := info{shard: s.name, shards: s.shards, dropped: ID{Millis: max(s.created, s.dropped)}, complete: s.dropped == 0}
	in.last = in.dropped
	in.identity = s.identity
	if len(s.records) > 0 {
		in.last = s.records[len(s.records)-1].ID
	}
	return in, ctx.Err()
}

func (s *fakeShard) read(after ID, wait bool) ([]Record, error) {
	if after != (ID{}) && after.Millis < max(s.created, s.dropped) {
		return nil, ErrGap
	}
	time.Sleep(s.delay)
	if wait {
		time.Sleep(time.Second)
	}
	later := slices.DeleteFunc(slices.Clone(s.records), func(r Record) bool { return !after.Before(r.ID) })
	return later[:min(len(later), 2)], nil
}

func (*fakeShard) readCopy(from bookmark) (bookmark, []Record, error) {
	return from, nil, errors.ErrUnsupported
}

func (*fakeShard) scan(context.Context) error { return nil }
func (*fakeShard) close()                     {}

// records parses words such as "3:x", a put of x at time 3, "4:out", and "5:a@4", slots-in after shard a's record 4.
func records(text string) (all []Record) {
	for word := range strings.FieldsSeq(text) {
		r := Record{Op: changefeed.OpPut}
		_, _ = fmt.Sscanf(word, "%d:%s", &r.ID.Millis, &r.Key)
		if source, after, isMove := strings.Cut(r.Key, "@"); isMove {
			r.Op, r.Value = changefeed.OpSlotsIn, fmt.Sprintf(`{"shard":%q,"after":"%s-0"}`, source, after)
		}
		all = append(all, r)
	}
	return all
}

func TestOrder(t *testing.T) {
	const slow = 10 * time.Second
	for name, c := range map[string]struct {
		a, b    fakeShard
		removed string // a shard that is not listed
		resume  map[string]ID
		want    string // the times of the delivered records of x and y
		gap     bool
	}{
		"the target waits for a slow source": {
			a: fakeShard{records: records("1:x 2:x 3:x 4:out"), delay: slow}, b: fakeShard{records: records("5:a@4 6:x")},
			want: "x1 x2 x3 x6",
		},
		"two shards swap slots within their batches": {
			a:    fakeShard{records: records("1:x 2:x 5:out 8:b@6 9:y"), delay: slow},
			b:    fakeShard{records: records("3:y 4:y 6:out 7:a@5 10:x")},
			want: "x1 x2 x10 y3 y4 y9",
		},
		"a removed source was read in time": {
			a: fakeShard{down: true}, b: fakeShard{records: records("5:a@4 6:x")}, removed: "a",
			resume: map[string]ID{"a": {Millis: 4}, "b": {Millis: 1}}, want: "x6",
		},
		"a removed source was not read in time": {
			a: fakeShard{down: true}, b: fakeShard{records: records("2:y 5:a@4 6:x")}, removed: "a",
			resume: map[string]ID{"a": {Millis: 3}, "b": {Millis: 1}}, want: "y2", gap: true,
		},
		"the source was removed before the first start": {
			a: fakeShard{down: true}, b: fakeShard{records: records("5:a@4 6:x")}, removed: "a", want: "x6",
		},
		"the source has lost slots-out": {
			a: fakeShard{records: records("1:x"), delay: slow}, b: fakeShard{records: records("5:a@4 6:x")}, want: "x1 x6",
		},
		"the source has lost slots-out, and the slots return": {
			a: fakeShard{records: records("1:x 8:b@7 9:x"), delay: slow}, b: fakeShard{records: records("5:a@4 6:x 7:out")},
			want: "x1 x6 x9",
		},
		"the cluster has got shards": {
			a: fakeShard{records: records("5:b@4 6:x"), created: 3}, b: fakeShard{records: records("1:x 2:x 3:x 4:out"), delay: slow},
			resume: map[string]ID{"": {Millis: 2}}, want: "x3 x6",
		},
		"the cluster has got shards and a new feed": {
			a: fakeShard{records: records("6:x"), created: 5}, b: fakeShard{created: 5},
			resume: map[string]ID{"": {Millis: 2}}, gap: true,
		},
		"a new shard has dropped records": {
			b: fakeShard{records: records("6:x"), dropped: 5}, resume: map[string]ID{"a": {Millis: 1}}, gap: true,
		},
		"the position is from another cluster": {
			a: fakeShard{records: records("6:x")}, resume: map[string]ID{"c": {Millis: 1}}, gap: true,
		},
		"all records have aged out": {a: fakeShard{dropped: 4}, b: fakeShard{records: records("5:a@4 6:x")}, want: "x6"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				listed := slices.DeleteFunc([]string{"a", "b"}, func(shard string) bool { return shard == c.removed })
				c.a.name, c.a.shards, c.b.name, c.b.shards = "a", listed, "b", listed
				shards := map[string]*fakeShard{"a": &c.a, "b": &c.b, "": &c.b}
				byKey := map[string][]string{}
				config := Config{Start: Oldest, Resume: Position{After: c.resume}, UntilCaughtUp: true}
				config.Deliver = func(batch []Record, at Position) error {
					for _, r := range batch {
						byKey[r.Key] = append(byKey[r.Key], fmt.Sprint(r.Key, r.ID.Millis))
					}
					if len(batch) > 0 && !slices.Contains(slices.Collect(maps.Values(at.After)), batch[len(batch)-1].ID) {
						t.Errorf("the position %v is not the end of %v", at, batch)
					}
					return nil
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				err := run(ctx, config, func(shard string) stream { return shards[shard] })
				if c.gap && !errors.Is(err, ErrGap) || !c.gap && err != nil {
					t.Errorf("ended with %v", err)
				}
				if got := strings.Join(append(byKey["x"], byKey["y"]...), " "); got != c.want {
					t.Errorf("delivered %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestPositionOfAnotherFeed(t *testing.T) {
	for name, c := range map[string]struct {
		identity string
		after    uint64
		gap      bool
	}{
		"the same feed":                       {identity: "here", after: 2},
		"another identity":                    {identity: "there", after: 2, gap: true},
		"another identity, and no record":     {identity: "there", after: 9, gap: true},
		"no identity":                         {after: 2},
		"no identity, and an ID of no record": {after: 3, gap: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &fakeShard{shards: []string{""}, identity: "here", records: records("2:x 4:x")}
			s.records[1].Prev = s.records[0].ID
			config := Config{UntilCaughtUp: true, Deliver: func([]Record, Position) error { return nil }}
			config.Resume = Position{After: map[string]ID{"": {Millis: c.after}}, Identities: map[string]string{"": c.identity}}
			if err := run(t.Context(), config, func(string) stream { return s }); errors.Is(err, ErrGap) != c.gap {
				t.Errorf("%s: ended with %v", name, err)
			}
		})
	}
}

func TestNothingIsDeliveredAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full, failures := errors.New("the disk is full"), 0
		config := Config{Start: Oldest, Deliver: func(batch []Record, _ Position) error {
			if len(batch) == 0 {
				return nil
			}
			failures++
			return full
		}}
		err := run(t.Context(), config, func(shard string) stream {
			return &fakeShard{name: shard, shards: []string{"a", "b"}, records: records("1:x"), delay: time.Second}
		})
		if !errors.Is(err, full) || failures != 1 {
			t.Errorf("ended with %v after %d failures", err, failures)
		}
	})
}

// movingShard is a shard whose slots arrive or leave when b is first asked, which is after a was.
type movingShard struct {
	fakeShard
	moved *atomic.Bool
}

func (s *movingShard) info(ctx context.Context) (info, error) {
	if s.name == "b" {
		s.moved.Store(true)
	}
	if !s.moved.Load() {
		return info{shard: s.name, shards: s.shards, last: ID{Millis: 1}}, nil
	}
	return s.fakeShard.info(ctx)
}

func TestFirstPositionHasNoMoveInBetween(t *testing.T) {
	var moved atomic.Bool
	names := []string{"a", "b"}
	all := map[string][]Record{"a": records("1:x 2:x 3:out"), "b": records("4:a@3 5:x")}
	c := Config{Start: End, UntilCaughtUp: true, Deliver: func(records []Record, _ Position) error {
		if len(records) > 0 {
			t.Errorf("delivered %+v, which the target has overwritten", records)
		}
		return nil
	}}
	synctest.Test(t, func(t *testing.T) {
		err := run(t.Context(), c, func(shard string) stream {
			shard = cmp.Or(shard, "a")
			return &movingShard{fakeShard{name: shard, shards: names, records: all[shard]}, &moved}
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestShardIsRemovedBeforeTheFirstPosition(t *testing.T) {
	var got Position
	c := Config{Start: End, UntilCaughtUp: true, Deliver: func(_ []Record, p Position) error {
		got = p
		return nil
	}}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var removed atomic.Bool
		err := run(ctx, c, func(shard string) stream {
			listed := []string{"a"}
			if !removed.Swap(true) {
				listed = append(listed, "b")
			}
			return &fakeShard{name: cmp.Or(shard, "a"), shards: listed, records: records("4:b@3 5:x"), down: shard == "b"}
		})
		if want := map[string]ID{"a": {Millis: 5}}; err != nil || !maps.Equal(got.After, want) {
			t.Fatalf("it ends at %v with %v", got.After, err)
		}
	})
}
