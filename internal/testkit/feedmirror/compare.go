package feedmirror

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Do runs a command that only reads, in RESP2 or RESP3.
type Do func(args ...string) respclient.Value

// Compare returns an error unless the mirror equals the database db, which do must have selected. The data must not
// change meanwhile. Commands hide what has expired, so the mirror's deadlines up to now, in Unix milliseconds, count
// as passed too. Stale keys only have to be known.
func (m *Mirror) Compare(db int, do Do, now int64) error {
	reply := do("KEYS", "*")
	if reply.IsError() {
		return errors.New("KEYS: " + reply.Str)
	}
	names := reply.Strings()
	for _, key := range m.Keys() {
		if key.DB == db {
			names = append(names, key.Name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if err := m.CompareKey(Key{db, name}, do, now); err != nil {
			return err
		}
	}
	return nil
}

// CompareKey is Compare for one key, which need not exist. With shards, call it for Keys and each shard's keys.
func (m *Mirror) CompareKey(key Key, do Do, now int64) error {
	if m.stale[key] || m.Covers != nil && !m.Covers(key) {
		return nil
	}
	r := reader{do: do, key: key.Name}
	got, want := m.values[key].at(now), r.value()
	if r.err != nil {
		return fmt.Errorf("reading %q: %w", key.Name, r.err)
	}
	if got != nil && want != nil && len(got.added) > 0 && r.filterHas(got.added) {
		got.bytes = want.bytes
	}
	if got != nil && want != nil && got.estimated && m.Scratch.summary(got.bytes) == m.Scratch.summary(want.bytes) {
		got.bytes = want.bytes
	}
	if !got.equals(want) {
		a, b, same := got.String(), want.String(), 0
		for same < min(len(a), len(b)) && a[same] == b[same] {
			same++
		}
		from := max(same-100, 0)
		return fmt.Errorf("key %q of database %d, from byte %d on: the mirror has\n%.400q\nbut the data have\n%.400q",
			key.Name, key.DB, from, a[from:], b[from:])
	}
	return nil
}

// at returns a copy without what has expired, or nil.
func (v *value) at(now int64) *value {
	if v == nil || v.expires != 0 && v.expires <= now {
		return nil
	}
	c := *v
	if len(v.deadlines) > 0 {
		c.members, c.deadlines = maps.Clone(v.members), maps.Clone(v.deadlines)
	}
	for field, deadline := range v.deadlines {
		if deadline <= now {
			c.remove([]string{field})
		}
	}
	if len(c.members) == 0 && len(v.members) > 0 {
		return nil
	}
	return &c
}

// reader reads one key with ordinary commands.
type reader struct {
	do  Do
	key string
	decoder
}

func (r *reader) call(command string, args ...string) respclient.Value {
	v := r.do(append([]string{command, r.key}, args...)...)
	if v.IsError() {
		r.fail(errors.New(command + ": " + v.Str))
	}
	return v
}

func (r *reader) value() *value {
	v := newValue(r.call("TYPE").Str)
	switch v.kind {
	case "none":
		return nil
	case "string":
		v.bytes = r.call("GET").Str
	case "hash":
		r.hash(v)
	case "zset":
		for pair := range slices.Chunk(r.call("ZRANGE", "0", "-1", "WITHSCORES").Flat(), 2) {
			v.members[pair[0]] = r.score(pair[len(pair)-1])
		}
	case "set":
		for _, member := range r.call("SMEMBERS").Strings() {
			v.members[member] = ""
		}
	case "list":
		v.list = r.call("LRANGE", "0", "-1").Strings()
	case "stream":
		for _, entry := range r.call("XRANGE", "-", "+").Elems {
			v.entries = append(v.entries, entry.Flat())
		}
	case typeSeries:
		r.series(v)
	case typeJSON:
		document, err := parseDocument(r.call("JSON.GET").Str)
		v.document = document
		r.fail(err)
	default:
		v.bytes = r.call("DUMP").Str
	}
	v.expires = max(r.call("PEXPIRETIME").Int, 0)
	return v
}

func (r *reader) hash(v *value) {
	v.members = r.call("HGETALL").Fields()
	if len(v.members) == 0 {
		return
	}
	fields := slices.Collect(maps.Keys(v.members))
	for i, deadline := range r.call("HPEXPIRETIME", append([]string{"FIELDS", fmt.Sprint(len(fields))}, fields...)...).Elems {
		if deadline.Int > 0 {
			v.deadlines[fields[i]] = deadline.Int
		}
	}
}

func (r *reader) filterHas(items []string) bool {
	answers := r.call("BF.MEXISTS", items...).Strings()
	return len(answers) == len(items) && !slices.Contains(answers, "0")
}
