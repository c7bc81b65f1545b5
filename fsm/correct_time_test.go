package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const yearMillis = 365 * 24 * 3600 * 1000

// applyAt applies an entry whose stamp has followed all corrections so far.
func applyAt(t *testing.T, m *machine, kind EntryKind, now int64, body []byte) {
	applyNext(t, m, append(AppendEntryHeader(nil, EntryHeader{Kind: kind, Time: now, Corrections: m.TimeCorrections()}), body...))
}

func correctBy(t *testing.T, m *machine, millis int64) {
	applyAt(t, m, EntryCorrectTime, m.Now(), toJSON(t, TimeCorrection{ToMillis: m.Now() + millis}))
}

func readAt(m *machine, o command.ReadOptions, line string) string {
	rec := &replytest.Recorder{}
	if !m.View([]command.Call{callOf(strings.Fields(line)...)}, o, rec) {
		return "abandoned"
	}
	replies, _ := rec.Take()
	return replytest.Render(replies[0])
}

func TestCorrectionShiftsAllThatIsMeasuredInLogTime(t *testing.T) {
	const keys = 2500 // They take several turns.
	reads := []string{
		"PTTL lasting", "HPTTL hash FIELDS 2 a b", "PTTL hash", "XPENDING jobs g - + 10", "XINFO CONSUMERS jobs g", "GET gone",
	}
	for i := range keys {
		reads = append(reads, fmt.Sprint("PTTL k", i))
	}
	readAll := func(m *machine) (replies []string) {
		for _, line := range reads {
			replies = append(replies, readAt(m, command.ReadOptions{}, line))
		}
		return replies
	}
	for _, by := range []int64{-yearMillis, yearMillis} {
		m := newLinkMachine(t)
		for line := range strings.SplitSeq("SET lasting v;SET gone v PX 1;HSET hash a 1 b 2;HEXPIRE hash 60 FIELDS 1 a;"+
			"EXPIRE hash 90;XADD jobs * f v;XGROUP CREATE jobs g 0;XREADGROUP GROUP g c STREAMS jobs >", ";") {
			execute(t, m, line)
		}
		for i := range keys {
			execute(t, m, fmt.Sprint("SET k", i, " v EX ", 100+i))
		}
		openLink(t, m, "u")
		applyAt(t, m, EntryTick, testTime+1000, nil)
		want, earlier := readAll(m), snapshotOf(t, m)
		other, shared := restored(t, earlier), m.Snapshot()
		correctBy(t, m, by)
		correctBy(t, other, by)
		if m.Now() != testTime+1000+by || !slices.Equal(readAll(m), want) {
			t.Errorf("by %d: log time is %d, and reads give %q, want %q", by, m.Now(), readAll(m)[:7], want[:7])
		}
		if !bytes.Equal(snapshotBytes(t, shared), earlier) || m.Digest() != other.Digest() || m.Memory() != other.Memory() {
			t.Errorf("by %d: a snapshot has changed, or the result depends on one", by)
		}
		testenv.Must(t, m.Reload())
		for second := range int64(100) {
			if open := m.LinkStats().Open; second == 10 && open != 1 || second == 99 && open != 0 {
				t.Errorf("by %d: %d links after %d s", by, open, second)
			}
			applyAt(t, m, EntryTick, m.Now()+1000, nil)
		}
		if due := m.CountDue(m.Now(), 10); due != 5 { // gone, hash with its field, k0 and k1
			t.Errorf("by %d: %d keys and fields are due", by, due)
		}
	}
}

func TestTimesFromBeforeACorrectionExpireNothing(t *testing.T) {
	m := newLinkMachine(t)
	execute(t, m, "SET k v EX 60")
	correctBy(t, m, -yearMillis)
	m = restored(t, snapshotOf(t, m))
	applyNext(t, m, rawEntry(EntryTick, testTime+1, ""))
	applyNext(t, m, rawEntry(EntryCorrectTime, testTime+1, toJSON(t, TimeCorrection{ToMillis: testTime - 2*yearMillis})))
	if m.Now() != testTime-yearMillis {
		t.Errorf("a late entry has moved log time to %d", m.Now())
	}
	for _, o := range []command.ReadOptions{{Clock: testTime, LeaderClock: true}, {EstimatedLogTime: testTime}} {
		if got := readAt(m, o, "PTTL k"); !strings.Contains(got, "60000") {
			t.Errorf("a late read gives %s", got)
		}
	}
}

func TestFeedGoesOnAfterACorrection(t *testing.T) {
	for _, by := range []int64{-yearMillis, yearMillis} {
		f := newFed(t, "MAXAGE 60")
		f.do("SET k v EX 3600")
		correctBy(t, f.m, by)
		now := f.m.Now()
		applyAt(t, f.m, EntryFeeds, now+30_000, toJSON(t, FeedStep{Keys: 10}))
		f.expectRecords("key expires", fmt.Sprint("k ", testTime+3600_000), "0", fmt.Sprint("k ", now+3600_000), "0")
		applyAt(t, f.m, EntryFeeds, now+100_000, toJSON(t, FeedStep{}))
		if records := f.m.FeedStatus(0)[0].Records; records != 0 {
			t.Errorf("by %d: %d records have outlived MAXAGE", by, records)
		}
		f.do("FEED DROP f")
		if f.m.Now() > now+100_001 {
			t.Errorf("by %d: dropping the feed has moved log time", by)
		}
	}
}

func TestCorrectionWaitsForARestore(t *testing.T) {
	m := newLinkMachine(t)
	begin, err := AppendRestore(nil, RestoreStep{Op: RestoreBegin, ID: 1, Bytes: 100})
	testenv.Must(t, err)
	applyAt(t, m, EntryRestore, testTime, begin)
	correctBy(t, m, -yearMillis)
	if m.Now() != testTime || m.CheckCorrection() == nil {
		t.Error("log time is corrected under a restore")
	}
}

func recordCorrection(rec *logRecorder) {
	beginWithFeed(rec)
	for _, line := range []string{
		"SET k v EX 60", "HSETEX h EX 60 FIELDS 1 f v", "XADD s * f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >",
	} {
		rec.must(line)
	}
	rec.log(LevelNewest, EntryCorrectTime, toJSON(rec.t, TimeCorrection{ToMillis: rec.now - yearMillis}))
	rec.must("PTTL k") // Its stamp is from before the correction.
}
