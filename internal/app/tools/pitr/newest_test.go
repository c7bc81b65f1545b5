package pitr

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The second FLUSHALL reaches the archive only after the command has begun. To miss it would undo the wrong one.
func TestBeforeTheLastUseOfACommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, store := newNode(firstID), &s3test.Memory{}
		n.Do("SET a 1", "FLUSHALL")
		first := n.Applied()
		n.Do("SET b 1", "SET c 1", "FLUSHALL", "SET d 1")
		h := newHistory(t, store, n)
		h.base(1).segment(1, first)
		s := sourceOf(t, store)
		time.AfterFunc(time.Second, func() { h.segment(first, n.Applied()) })
		if _, plan := extracted(t, s, Selection{Moment: Moment{Before: "flushall"}}); plan.Before != "4.3" || plan.Keys != 2 {
			t.Errorf("%d keys before %s", plan.Keys, plan.Before)
		}
		refused(t, s, Moment{Before: "FLUSHDB"}, "the archive has no FLUSHDB")
		refused(t, s, Moment{Before: "POSITION"}, "a position or the name of a command")
		refused(t, s, Moment{Before: "FLUSHALL", Time: "now"}, "cannot be used together")
		s.into.lacks = map[string]int64{firstID: 1}
		refused(t, s, Moment{Before: "FLUSHALL"}, "have not reached the archive yet")
	})
}

func TestLastUseIsSoughtFromTheNewestBases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, store := newNode(firstID), &s3test.Memory{}
		h := newHistory(t, store, n).base(1)
		last, archived := map[string]uint64{}, uint64(1)
		for _, line := range []string{"UNLINK a", "FLUSHDB", "DEL a", "FLUSHALL", "GETDEL a", "DEL a", "SET b 1"} {
			name, _, _ := strings.Cut(line, " ")
			last[name] = n.Do("SET a 1", line)
			pass(time.Second)
			h.segment(archived, n.Applied()).base(n.Applied())
			archived = n.Applied()
		}
		for _, lastUse := range []string{"UNLINK", "FLUSHDB", "FLUSHALL", "GETDEL", "DEL"} {
			s := sourceOf(t, store)
			reads := &readCounter{Store: store}
			s.reader.Store = reads
			if got, err := s.lastUse(t.Context(), lastUse); err != nil || got != fmt.Sprint(last[lastUse], ".2") {
				t.Errorf("%s: %s, %v, want entry %d", lastUse, got, err, last[lastUse])
			}
			if lastUse == "DEL" && reads.objects.Load() > 6 {
				t.Errorf("%d objects were read for a recent command", reads.objects.Load())
			}
		}
	})
}

type readCounter struct {
	objstore.Store
	objects atomic.Int64
}

func (c *readCounter) Get(ctx context.Context, name string) ([]byte, error) {
	c.objects.Add(1)
	return c.Store.Get(ctx, name)
}

func TestHealthCheckIsNotTheLastUseOfDel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, store := newNode(firstID), &s3test.Memory{}
		n.Do("SET a 1", "DEL a")
		n.Do("DEL " + clientuse.CheckKeyPrefix + "X")
		newHistory(t, store, n).base(1).segment(1, n.Applied())
		if _, plan := extracted(t, sourceOf(t, store), Selection{Moment: Moment{Before: "DEL"}}); plan.Keys != 1 {
			t.Errorf("%d keys before %s, want the deleted one", plan.Keys, plan.Before)
		}
	})
}

func TestLastUseSaysHowFarTheArchiveReaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(firstID)
		n.Do("SET a 1", "DEL a", "SET b 1")
		s, before := archived(t, n), Selection{Moment: Moment{Before: "DEL"}}
		_, plan := extracted(t, s, before)
		testenv.Contains(t, strings.Join(plan.Warnings, "\n"), "the archive reaches up to", "A later DEL")
		s.into.complete = map[string]uint64{firstID: n.Applied()}
		if _, plan = extracted(t, s, before); len(plan.Warnings) > 0 {
			t.Errorf("the cluster has vouched for the archive: %q", plan.Warnings)
		}
	})
}

func TestEndOfASourceIsNotThePresent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(firstID)
		n.Do("SET a 1")
		past := pass(time.Second)
		n.Do("SET a 2")
		pass(time.Minute)
		s := archived(t, n)
		s.MarksDoubt = true
		for at, ends := range map[Moment]bool{past: false, {}: true, pass(time.Minute): true} {
			e, err := s.Extract(t.Context(), Selection{Moment: at})
			testenv.Must(t, err)
			meta, err := backup.ReadMeta(e.reader())
			testenv.Must(t, errors.Join(err, e.Close()))
			found, err := s.Search(t.Context(), Query{Until: at.Time})
			if err != nil || (meta.Unconfirmed != "") != ends || found.ReachesEnd != ends {
				t.Errorf("at %+v the backup says %q, and a search %+v, %v", at, meta.Unconfirmed, found, err)
			}
		}
		s.temp, s.MarksDoubt = t.TempDir(), false
		_, plan := extracted(t, s, Selection{})
		testenv.Contains(t, strings.Join(plan.Warnings, "\n"), "a data directory ends where")
		testenv.Must(t, plan.Check(safeguard.Accepted{}))
		s.into.isRestored = true
		_, plan = extracted(t, s, Selection{})
		testenv.Contains(t, fmt.Sprint(plan.Check(safeguard.Accepted{})), "a data directory ends where", "--lose-recent-writes")
		_, plan = extracted(t, s, Selection{Moment: past})
		testenv.Must(t, plan.Check(safeguard.Accepted{}))
	})
}
