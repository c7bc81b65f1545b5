package feedcheck

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
)

// JournalKey, after Options.Prefix, holds the number of the writer's last write.
const JournalKey = "journal"

// accounts is the number of the writer's other keys, whose sum is 0.
const accounts = 3

const transferScript = `
redis.call('SET', KEYS[1], (redis.call('GET', KEYS[1]) or 0) - ARGV[2])
redis.call('SET', KEYS[2], ARGV[1])
redis.call('SET', KEYS[3], (redis.call('GET', KEYS[3]) or 0) + ARGV[2])
return 1`

// journal has the outcomes of the writer's writes by their numbers.
type journal struct {
	mu       sync.Mutex
	outcomes []command.Outcome
}

// begun returns the number of the next write.
func (j *journal) begun() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.outcomes)
}

func (j *journal) note(number int, outcome command.Outcome) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.outcomes = append(j.outcomes[:number], outcome)
}

func (f *Feed) write(conn Conn) {
	number, from := f.journal.begun(), f.o.Rand(accounts)
	to := (from + 1 + f.o.Rand(accounts-1)) % accounts
	f.journal.note(number, command.Unknown)
	f.journal.note(number, conn.Write("EVAL", transferScript, "3",
		fmt.Sprint(f.o.Prefix, from), f.o.Prefix+JournalKey, fmt.Sprint(f.o.Prefix, to),
		strconv.Itoa(number), strconv.Itoa(1+f.o.Rand(50))))
	f.count(&f.counts.Writes)
}

// stretch is what a consumer has seen of the writer without a gap or a flush.
type stretch struct {
	// owed is the number of the first write that the stretch must have, or unknownStart.
	owed     int
	seen     []int
	balances map[string]int
}

const unknownStart = -1

func (c *consumer) beginStretch(owed int) {
	c.stretches = append(c.stretches, &stretch{owed: owed, balances: map[string]int{}})
}

// audit takes the next record, and checks the accounts once it knows them all.
func (c *consumer) audit(r feedmirror.Record) {
	if r.Op == changefeed.OpFlush {
		c.beginStretch(unknownStart)
	}
	name, own := strings.CutPrefix(r.Key, c.o.Prefix)
	n, err := strconv.Atoi(r.Value)
	if !own || err != nil {
		return
	}
	s := c.stretches[len(c.stretches)-1]
	if name != JournalKey {
		s.balances[name] = n
	} else if r.Cause != "scan" {
		s.seen = append(s.seen, n)
	}
	sum := 0
	for _, balance := range s.balances {
		sum += balance
	}
	if r.Left == 0 && len(s.balances) == accounts && sum != 0 {
		c.violation("the accounts do not balance after %v: %v", r, s.balances)
		clear(s.balances)
	}
}

// check compares a stretch with the outcomes, once the writer has stopped. A write of unknown outcome may come at any
// time after it was sent.
func (s *stretch) check(outcomes []command.Outcome) error {
	next, last, seen := s.owed, -1, map[int]bool{}
	for _, n := range s.seen {
		switch {
		case n >= len(outcomes) || outcomes[n] == command.Refused:
			return fmt.Errorf("has write %d, which was refused or never sent", n)
		case seen[n]:
			return fmt.Errorf("has write %d twice", n)
		}
		seen[n] = true
		if outcomes[n] != command.Applied {
			continue
		}
		if n < last {
			return fmt.Errorf("has write %d after write %d", n, last)
		}
		for ; next != unknownStart && next < n; next++ {
			if outcomes[next] == command.Applied {
				return fmt.Errorf("lacks the acknowledged write %d", next)
			}
		}
		next, last = n+1, n
	}
	return nil
}
