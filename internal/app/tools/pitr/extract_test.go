package pitr

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
)

func TestExtractFindsTheMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tooEarly := pass(time.Second)
		n := newNode(firstID)
		n.Do("MSET a 1 b 1")
		first := pass(time.Second)
		mistake := n.Do("SET a 2", "FLUSHALL", "SET c 3")
		time.Sleep(time.Minute)
		idle := pass(time.Second)
		s := archived(t, n)
		for m, want := range map[Moment]string{
			{}: "- - 3", first: "1 1 -", idle: "- - 3",
			{Before: fmt.Sprint(mistake)}: "1 1 -", {Before: fmt.Sprint(mistake, ".2")}: "2 1 -",
			{Before: fmt.Sprint("aaa:", mistake, ".3")}: "- - -", {Before: fmt.Sprint(mistake + 1)}: "- - 3",
		} {
			got, plan := extracted(t, s, Selection{Moment: m})
			expect(t, got, "MGET a b c", want)
			if (len(plan.Warnings) > 0) != (m == idle || m == Moment{}) {
				t.Errorf("%+v: warnings %q", m, plan.Warnings)
			}
		}
		refused(t, s, tooEarly, "begins later", "works is "+first.Time)
		refused(t, s, Moment{Time: "2100-01-01"}, "ends earlier", fmt.Sprintf("(entry %d)", mistake))
		refused(t, s, Moment{Before: fmt.Sprint(mistake + 2)}, "ends earlier")
		refused(t, s, Moment{Before: fmt.Sprint(mistake, ".4")}, "no command 4")
		refused(t, s, Moment{Before: "5", Time: "now"}, "together")
		s.into.lacks = map[string]int64{firstID: time.Now().Add(-time.Minute).UnixMilli()}
		refused(t, s, idle, "have not reached the archive", fmt.Sprintf("(entry %d)", mistake))

		got, _ := extracted(t, s, Selection{Moment: first, Keys: []string{"x", "[b-z]"}})
		expect(t, got, "MGET a b", "- 1")
		got, _ = extracted(t, s, Selection{Moment: first, Databases: []int{1}})
		expect(t, got, "DBSIZE", "0")
	})
}

func TestExtractRefusesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, store := newNode(firstID), &s3test.Memory{}
		var at [3]Moment
		for i := range at {
			n.Do("INCR n")
			at[i] = pass(time.Second)
		}
		newHistory(t, store, n).base(1).segment(1, 3).base(5)
		refused(t, sourceOf(t, store), at[1], "in a gap", at[0].Time, at[2].Time)
	})
}

func TestExtractDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(firstID)
		n.Do("SET gone 1 EX 1", "SET lapsed 1 EX 10", "SET later 1 EX 1000", "SET plain 1",
			"HSET h gone 1 lapsed 1 plain 1", "HEXPIRE h 1 FIELDS 1 gone", "HEXPIRE h 10 FIELDS 1 lapsed",
			"HSET empty f 1", "HEXPIRE empty 1 FIELDS 1 f")
		start := time.Now().Unix()
		time.Sleep(2 * time.Second)
		moment := pass(time.Minute)
		n.Do("FLUSHALL")
		for shifted, by := range map[bool]int64{false: 0, true: 60} {
			m, plan := extracted(t, archived(t, n), Selection{Moment: moment, ShiftDeadlines: shifted})
			if plan.Keys != 4 || plan.Expiring != 2 || plan.Lapsed != 1 {
				t.Errorf("%+v", plan)
			}
			expect(t, m, "EXPIRETIME lapsed", fmt.Sprint(start+10+by))
			expect(t, m, "EXPIRETIME later", fmt.Sprint(start+1000+by))
			expect(t, m, "EXPIRETIME plain", "-1")
			expect(t, m, "HEXPIRETIME h FIELDS 3 gone lapsed plain", fmt.Sprint("-2 ", start+10+by, " -1"))
		}
	})
}

func TestInterruptedExtractFails(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	store := &s3test.Memory{}
	newHistory(t, store, newNode(firstID)).base(2)
	s := sourceOf(t, store)
	s.reader.Store = afterGet{store, interrupt}
	if _, err := s.Extract(ctx, Selection{}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

type afterGet struct {
	*s3test.Memory
	then func()
}

func (s afterGet) Get(ctx context.Context, name string) ([]byte, error) {
	defer s.then()
	return s.Memory.Get(ctx, name)
}
