package feedmirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Key names a key of the data.
type Key struct {
	DB   int
	Name string
}

// Mirror is the data as a feed's records describe them. The feed must have values.
type Mirror struct {
	// Covers, if set, says which keys the feed has. A record of another key is an error, and Compare skips those.
	Covers func(Key) bool
	// AddToFilter, if set, returns the DUMP of a Bloom filter after some items have been added. Without it, a filter
	// that has been patched is only checked for having the items.
	AddToFilter func(dump string, items []string) string
	// Scratch, if set, repeats the commands that patches list. Without it, such a patch makes its key stale.
	Scratch Scratch
	// MayLackKeys ignores a patch, ttl or del of an absent key at any time. A consumer that starts late on several shards
	// needs it, because slots may move on before they have been scanned.
	MayLackKeys bool

	values  map[Key]*value
	stale   map[Key]bool
	fetched map[Key]Record // the replies of FEED GET whose IDs the mirror has yet to reach
	streams map[string]*position
	// startsLate says that the streams begin on data that exist.
	startsLate bool
}

// position is what the mirror knows of one stream.
type position struct {
	last Record
	// reached is the ID of last, or a later one if FEED READ has passed over records.
	reached string
	// lacksKeys holds until a scan that has begun within the mirror's sight has ended.
	lacksKeys, scanning bool
}

// New returns the mirror of a feed that was created on empty data, and is read from its first record.
func New() *Mirror {
	return &Mirror{values: map[Key]*value{}, stale: map[Key]bool{}, fetched: map[Key]Record{}, streams: map[string]*position{}}
}

// Restart empties the mirror, as a consumer does that starts on data that exist or after a gap. A scan must follow.
func (m *Mirror) Restart() {
	clear(m.values)
	clear(m.stale)
	clear(m.fetched)
	clear(m.streams)
	m.startsLate = true
}

// Complete reports whether the mirror should equal the data at its last ID: it waits neither for a scan to end nor for
// the rest of a unit. Stale keys may remain.
func (m *Mirror) Complete() bool {
	for _, at := range m.streams {
		if at.lacksKeys || at.last.Left > 0 {
			return false
		}
	}
	return len(m.streams) > 0 || !m.startsLate
}

// Keys returns the keys that have a value or are stale, in order.
func (m *Mirror) Keys() []Key {
	return sorted(slices.AppendSeq(slices.Collect(maps.Keys(m.values)), maps.Keys(m.stale)))
}

// Stale returns the keys whose value must be fetched with FEED GET, in order.
func (m *Mirror) Stale() []Key {
	isFetched := func(key Key) bool { return m.fetched[key].ID != "" }
	return slices.DeleteFunc(sorted(slices.Collect(maps.Keys(m.stale))), isFetched)
}

func sorted(keys []Key) []Key {
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Name, b.Name)) })
	return keys
}

func (m *Mirror) positionIn(stream string) *position {
	if m.streams[stream] == nil {
		m.streams[stream] = &position{lacksKeys: m.startsLate}
	}
	return m.streams[stream]
}

// Apply takes the next record of a stream. An error means that the feed has broken a promise.
func (m *Mirror) Apply(r Record) error {
	at := m.positionIn(r.Stream)
	if r.Op == "flush" { // After a recovery, what was fetched may be from the lost history.
		maps.DeleteFunc(m.fetched, func(_ Key, got Record) bool { return got.Stream == r.Stream })
	}
	err := m.applyDue(r.Stream, func(id string) bool { return CompareIDs(id, r.ID) < 0 })
	err = errors.Join(err, follows(r, at.last), m.apply(r, at))
	at.last = r
	if err = errors.Join(err, m.reach(r.Stream, r.ID)); err != nil {
		return fmt.Errorf("record %v: %w", r, err)
	}
	return nil
}

// ApplyFetched takes the reply of FEED GET. That is the key's state at its ID, so it waits until the mirror has come so
// far in its stream, and is ignored if the mirror is further.
func (m *Mirror) ApplyFetched(r Record) error {
	reached := m.positionIn(r.Stream).reached
	if CompareIDs(r.ID, reached) < 0 {
		return nil
	}
	m.fetched[Key{r.DB, r.Key}] = r
	return m.reach(r.Stream, reached)
}

func (m *Mirror) reach(stream, id string) error {
	m.positionIn(stream).reached = id
	return m.applyDue(stream, func(fetched string) bool { return CompareIDs(fetched, id) <= 0 })
}

func (m *Mirror) applyDue(stream string, isDue func(id string) bool) error {
	for key, r := range m.fetched {
		if r.Stream != stream || !isDue(r.ID) {
			continue
		}
		delete(m.fetched, key)
		if err := m.replace(r); err != nil {
			return fmt.Errorf("fetched record %v: %w", r, err)
		}
	}
	return nil
}

// replace applies a record that says all about its key.
func (m *Mirror) replace(r Record) error {
	x, err := extraOf(r)
	if err != nil {
		return err
	}
	return m.change(Key{r.DB, r.Key}, r, x, true)
}

// ApplyBatch takes a reply of FEED READ.
func (m *Mirror) ApplyBatch(stream string, b Batch) error {
	at := m.positionIn(stream)
	for _, r := range b.Records {
		r.Stream = stream
		at.lacksKeys = at.lacksKeys || r.Op == "slots-in"
		var err error
		switch {
		case r.Cause != "scan":
			err = m.Apply(r)
		case r.ID != b.ID() || at.last.Left > 0:
			err = fmt.Errorf("the key of %v is not from the position %s", r, b.Position)
		default:
			err = errors.Join(m.reach(stream, r.ID), m.replace(r))
		}
		if err != nil {
			return err
		}
	}
	if at.last.Left > 0 {
		return fmt.Errorf("a batch ends with %v", at.last)
	}
	at.lacksKeys = !b.Complete
	return m.reach(stream, b.ID())
}

func follows(r, last Record) error {
	switch {
	case CompareIDs(r.ID, last.ID) <= 0:
		return fmt.Errorf("it comes after the ID %s", last.ID)
	case r.Left < 0 || last.Left > 0 && r.Left != last.Left-1:
		return fmt.Errorf("it comes after left %d", last.Left)
	case r.Cause == "":
		return errors.New("it has no cause")
	}
	return nil
}

func extraOf(r Record) (extra, error) {
	var x extra
	err := unmarshal(cmp.Or(r.Extra, "{}"), &x)
	return x, err
}

func (m *Mirror) apply(r Record, at *position) error {
	switch r.Op {
	case "flush", "scan-begin", "scan-end", "slots-out", "slots-in":
		return m.applyMark(r, at)
	}
	key := Key{r.DB, r.Key}
	x, err := extraOf(r)
	switch {
	case err != nil:
		return err
	case m.Covers != nil && !m.Covers(key):
		return errors.New("the feed does not cover the key")
	}
	unknown := m.stale[key] || m.values[key] == nil && (at.lacksKeys || m.MayLackKeys)
	if !unknown {
		err = checkOld(r, x, m.values[key])
	}
	return errors.Join(err, m.change(key, r, x, unknown))
}

func (m *Mirror) applyMark(r Record, at *position) error {
	details, err := r.Details()
	if err != nil {
		return err
	}
	inSlots, err := slotFilter(details.Slots)
	if err != nil {
		return err
	}
	switch r.Op {
	case "flush":
		for _, key := range m.Keys() {
			if key.DB == r.DB && inSlots(key.Name) {
				m.forget(key)
			}
		}
		// These flushes leave keys behind, which a scan brings.
		at.lacksKeys = at.lacksKeys || slices.Contains([]string{"restore", "import", "recovery", "swapdb"}, r.Cause)
	case "scan-begin":
		at.scanning, at.lacksKeys = true, at.lacksKeys || r.Cause == "move"
	case "slots-in": // The scan may have to bring what the source's has not.
		at.lacksKeys = at.lacksKeys || at.scanning
	case "scan-end":
		at.lacksKeys, at.scanning = at.lacksKeys && !at.scanning, false
	}
	return nil
}

func (m *Mirror) forget(key Key) {
	delete(m.values, key)
	delete(m.stale, key)
}

// change applies the record of a key. unknown says that the mirror has a good reason to lack its value.
func (m *Mirror) change(key Key, r Record, x extra, unknown bool) error {
	v := m.values[key]
	if hasCalls(r) && m.Scratch == nil {
		r.Op = "stale"
	}
	switch r.Op {
	case "put":
		m.forget(key)
		put, err := decode(r.Type, r.Value, x.Base64)
		if err != nil {
			return err
		}
		m.values[key], put.expires = put, r.Expires
		return put.setDeadlines(x)
	case "stale":
		m.forget(key)
		m.stale[key] = true
		return nil
	case "del":
		m.forget(key)
	case "ttl", "patch":
	default:
		return errors.New("the op is unknown")
	}
	switch {
	case unknown:
		return nil
	case v == nil:
		return errors.New("the key is absent")
	case v.kind != r.Type:
		return fmt.Errorf("the key is a %s", v.kind)
	}
	v.expires = r.Expires
	if r.Op != "patch" {
		return nil
	}
	if hasCalls(r) {
		return v.repeat(m.Scratch, r.Value, x)
	}
	err := v.patch(r.Value, x)
	if len(v.added) > 0 && m.AddToFilter != nil {
		v.bytes, v.added = m.AddToFilter(v.bytes, v.added), nil
	}
	return err
}

// checkOld compares what a record says of the former value with v. An empty string looks like a feed without OLD.
func checkOld(r Record, x extra, v *value) error {
	switch {
	case x.Old == "" && x.OldType == "" && r.Old == "":
		return nil
	case (x.Old == "absent") != (v == nil):
		return fmt.Errorf("the former value was %.200s", v)
	case x.Old != "" || len(v.added) > 0 || v.estimated:
		return nil
	}
	old, err := decode(cmp.Or(x.OldType, r.Type), r.Old, x.OldBase64)
	if err == nil && !old.holdsSame(v) {
		return fmt.Errorf("the former value was %.200s", v)
	}
	return err
}
