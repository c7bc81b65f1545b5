package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// withTexts returns a machine whose index has 100 texts under each prefix. The removal of a text is left to a job.
func withTexts(t *testing.T, prefixes ...string) *machine {
	lines := []string{"FT.CREATE i SCHEMA t TEXT"}
	for i := range 100 {
		for _, prefix := range prefixes {
			words := strings.ReplaceAll(numbered(300, fmt.Sprint(prefix, i, "w#")), " ", ",")
			lines = append(lines, fmt.Sprintf("HSET %s:%d t %s", prefix, i, words))
		}
	}
	return withJobs(t, 1000, lines...)
}

// evictAll evicts until the data fit, without running a job of the indexes.
func evictAll(t *testing.T, m *machine) {
	for victims := m.EvictionCandidates(1, 1); len(victims) > 0; victims = m.EvictionCandidates(1, 1) {
		if err := m.applyEvict(victims, 1); err != nil {
			t.Fatal(err)
		}
		m.publish()
	}
}

func TestEvictionDoesNotWaitForTheIndexToShrink(t *testing.T) {
	lru, _ := PolicyByName("volatile-lru")
	for _, policy := range []string{"named cache", "volatile-lru"} {
		for _, jobRuns := range []bool{false, true} {
			m := withTexts(t, "cache")
			for i := range 100 {
				execute(t, m, fmt.Sprintf("PEXPIREAT cache:%d 9000000000000", i))
			}
			runJobs(m)
			limit := m.Memory()
			m.SetEviction(Eviction{Limit: limit, Policy: lru, Samples: 5})
			if policy == "named cache" {
				nameCache(t, m, limit, "cache:*")
				countCache(m)
			}
			execute(t, m, fmt.Sprintf("SETRANGE job %d x", (limit-MemoryBase)/2))
			finish := func() {}
			if jobRuns {
				execute(t, m, "DEL cache:0")
				job := m.search.NextJob(&m.core)
				finish = func() { job.Run(); m.search.Finish(job, &m.core); m.publish() }
			}
			evictAll(t, m)
			if over, _ := m.OverMaxmemory(); over || countKeys(m, "cache:") < 40 {
				t.Errorf("%s: %d keys of the cache are left, and the memory is full: %t", policy, countKeys(m, "cache:"), over)
			}
			foreseen := m.Memory()
			finish()
			runJobs(m)
			if off := m.Memory() - foreseen; max(off, -off) > limit/50 {
				t.Errorf("%s: %d bytes were foreseen, and %d are left", policy, foreseen, m.Memory())
			}
		}
	}
}

func TestCacheSizeHasItsShareOfTheIndexes(t *testing.T) {
	m := withTexts(t, "cache", "other", "third", "forth")
	all := m.Memory() - MemoryBase
	for rule, percent := range map[string]int64{"cache:*": 25, "db0": 100, "none:*": 0} {
		nameCache(t, m, 0, rule)
		countCache(m)
		if got := m.CacheSize().Bytes * 100 / all; got < percent-5 || got > percent+5 {
			t.Errorf("%s names %d %% of the memory instead of %d %%", rule, got, percent)
		}
	}
}
