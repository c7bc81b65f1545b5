package pubsub

// Counter tells how many subscribers there are. Hub describes the methods.
type Counter interface {
	Subscribers(k Kind, name string) int
	Matching(channel string) int
	Census(namesMax int, f func(k Kind, name string, subscribers int)) bool
}

// Tally has the numbers of subscribers at another node. The zero value is empty. It has no lock.
type Tally struct {
	counts   [Kinds]map[string]int // no count is 0
	patterns patternIndex          // of the names in counts[Pattern]
	bytes    int64                 // of all names
}

// TallyBytesMax limits the memory of a Tally. It is enough for about 100,000 short names.
const TallyBytesMax = 16 << 20

// Set records the number of subscribers of a name. It ignores a new name for which there is no room.
func (t *Tally) Set(k Kind, name string, subscribers int) {
	switch _, known := t.counts[k][name]; {
	case known && subscribers > 0:
		t.counts[k][name] = subscribers
	case known:
		delete(t.counts[k], name)
		t.bytes -= nameBytes(name)
		if k == Pattern {
			t.patterns.remove(name)
		}
	case subscribers > 0 && t.bytes+nameBytes(name) <= TallyBytesMax:
		if t.counts[k] == nil {
			t.counts[k] = map[string]int{}
		}
		t.counts[k][name] = subscribers
		t.bytes += nameBytes(name)
		if k == Pattern {
			t.patterns.add(name)
		}
	}
}

// Subscribers returns the number of subscribers of a name.
func (t *Tally) Subscribers(k Kind, name string) int { return t.counts[k][name] }

// Matching returns the number of subscribers of the patterns that match a channel.
func (t *Tally) Matching(channel string) (receivers int) {
	for pattern := range t.patterns.matching(channel) {
		receivers += t.counts[Pattern][pattern]
	}
	return receivers
}

// Len returns the number of names.
func (t *Tally) Len() int {
	return len(t.counts[Channel]) + len(t.counts[Pattern]) + len(t.counts[ShardChannel])
}

// Each calls f with the number of subscribers of every name.
func (t *Tally) Each(f func(k Kind, name string, subscribers int)) {
	for k := range Kinds {
		for name, subscribers := range t.counts[k] {
			f(k, name, subscribers)
		}
	}
}

// Watch has the Hub call changed whenever the number of subscribers of a name may have changed. changed runs under the
// Hub's lock, so it must be quick and must not call the Hub.
func (h *Hub) Watch(changed func(k Kind, name string)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.changed = changed
}

func (h *Hub) noteChange(k Kind, name string) {
	if h.changed != nil {
		h.changed(k, name)
	}
}
