package fsm

// Keyspace holds the counts of the visible keys of one database, including expired keys that have not been removed yet.
type Keyspace struct {
	DB, Keys, Expires int
	// AvgTTLMillis is the mean time to live of a sample of the keys that expire, in milliseconds.
	AvgTTLMillis int64
	FieldExpires int // hashes that have fields with a deadline
}

// ttlSample is roughly how many deadlines are sampled for the mean.
const ttlSample = 100

// Keyspaces returns the counts of the non-empty databases in ascending order.
func (m *machine) Keyspaces() []Keyspace {
	m.mu.RLock()
	defer m.mu.RUnlock()
	var out []Keyspace
	for i, ks := range m.core.DBs {
		if ks.VisibleKeys() == 0 {
			continue
		}
		k := Keyspace{DB: i, Keys: ks.VisibleKeys(), Expires: ks.Deadlines.Len() - int(ks.Hidden.Volatile), FieldExpires: ks.Fields.Len()}
		step := max(1, ks.Deadlines.Len()/ttlSample)
		sum, n := int64(0), int64(0)
		for at := 0; at < ks.Deadlines.Len(); at += step {
			if d, ok := ks.Deadlines.GetAt(at); ok && !ks.Hides(d.Key) {
				sum += max(0, d.At-m.core.Now)
				n++
			}
		}
		if n > 0 {
			k.AvgTTLMillis = sum / n
		}
		out = append(out, k)
	}
	return out
}

// BlockingKeys returns what INFO shows as total_blocking_keys and total_blocking_keys_on_nokey.
func (m *machine) BlockingKeys() (keys, onDelete int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.core.BlockingKeys()
}

// KeyInfo describes one key for ForEachKey.
type KeyInfo struct {
	DB   int
	Key  string
	Type string // as reported by TYPE
	// ExpireAt is the deadline in milliseconds since 1970, 0 for none.
	ExpireAt int64
	// Bytes is what MEMORY USAGE estimates.
	Bytes int64
}

// ForEachKey calls each for every key, including hidden keys and expired keys that have not been removed yet. It holds
// the lock throughout, so it is meant for offline tools.
func (m *machine) ForEachKey(each func(KeyInfo)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for db, ks := range m.core.DBs {
		for it := range ks.Each {
			each(KeyInfo{DB: db, Key: it.Key(), Type: it.Kind().String(), ExpireAt: it.ExpireAt(), Bytes: it.CountedSize()})
		}
	}
}
