package engine

import "sync/atomic"

// Counters are a node's keyspace statistics since its process started. They are not replicated.
type Counters struct {
	// Hits and Misses count the key lookups of read commands that this node answered. As in Redis, writes are not
	// counted.
	Hits, Misses uint64
	// Expired counts the keys removed by expiry.
	Expired uint64
	// Evicted counts the keys removed by eviction.
	Evicted uint64
}

// AtomicCounters are Counters that several goroutines add to.
type AtomicCounters struct{ Hits, Misses, Expired, Evicted atomic.Uint64 }

// txCounters holds the counts of one Tx, so that atomic additions are paid per batch and not per key.
type txCounters struct{ hits, misses, expired, Evicted uint64 }

// Add adds the counts of tx and resets them.
func (c *AtomicCounters) Add(tx *Tx) {
	if t := tx.txCounters; t != (txCounters{}) {
		c.Hits.Add(t.hits)
		c.Misses.Add(t.misses)
		c.Expired.Add(t.expired)
		c.Evicted.Add(t.Evicted)
		tx.txCounters = txCounters{}
	}
}

func (t *txCounters) count(found bool) {
	if found {
		t.hits++
	} else {
		t.misses++
	}
}
