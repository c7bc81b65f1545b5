package redisimport

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// unsupportedError describes a valid value that a cluster cannot hold. The file can be read on behind the value.
type unsupportedError string

func (e unsupportedError) Error() string { return rdb.ErrUnsupported.Error() + ": " + string(e) }

func (unsupportedError) Unwrap() error { return rdb.ErrUnsupported }

const errLateField = unsupportedError("a hash with a field that expires after the year 4199 (HPERSIST removes the expiry)")

// leaveOut reports the key to Options.OnUnsupported if err is an unsupportedError. It returns any other error.
func (f *File) leaveOut(key []byte, err error) error {
	if what, ok := errors.AsType[unsupportedError](err); ok && f.o.OnUnsupported != nil {
		f.o.OnUnsupported(f.db, key, string(what))
		return nil
	}
	return f.withKey(key, err)
}

// Unsupported describes the value of a DUMP payload if a cluster cannot hold it, and otherwise returns "".
func Unsupported(payload []byte) string {
	var r rdb.Reader
	if len(payload) == 0 || !mayBeUnsupported(rdb.Type(payload[0])) || !r.OpenPayloadV17(payload) {
		return "" // RESTORE refuses a damaged payload.
	}
	r.KnowsModule = store.KnowsModule
	r.LimitValues(decodedBytesMax)
	switch t, err := r.Value(); {
	case err != nil:
	case t.Kind() == rdb.KindModule: // Only the decoder of RESTORE knows the limits of such a type.
		store.ReadRDB(&r, 0, store.ByRedisRules)
	case t.Kind() == rdb.KindHash:
		for field := range r.Fields() {
			if field.Deadline > store.FieldDeadlineMax {
				return string(errLateField)
			}
		}
	}
	return explain(&r, r.Lacking())
}

// decodedBytesMax bounds the memory in which Unsupported decodes a value. RESTORE has to judge a larger one.
const decodedBytesMax = 256 << 20

// mayBeUnsupported saves the decoding of most values, since a cluster can hold all that the types of Redis 7.2 can.
func mayBeUnsupported(t rdb.Type) bool { return t == rdb.Module || t > rdb.StreamActive }

// explain adds to the description of an unsupported value if only the version of its encoding is unknown.
func explain(r *rdb.Reader, what string) string {
	id := r.Module()
	if what == "" || r.Type() != rdb.Module || store.KnowsModule(id) {
		return what
	}
	for version := range id.Version() {
		if store.KnowsModule(rdb.NewModuleID(id.Name(), version)) {
			return fmt.Sprintf("%s in encoding %d, which is newer than this release knows", what, id.Version())
		}
	}
	return what
}

// checkMemberDeadlines fails if KeyDB's deadlines follow the current value, and only a hash could keep them.
func (f *File) checkMemberDeadlines() error {
	switch kind := f.r.Type().Kind(); {
	case kind == rdb.KindHash || !f.r.HasMemberDeadlines():
		return nil
	case kind == rdb.KindZset:
		return unsupportedError("a sorted set with expiring members")
	}
	return unsupportedError("a set with expiring members")
}

// withMemberDeadlines adds KeyDB's deadlines, if any follow the current value, to its payload. Separate commands would
// also reach a hash that the cluster has kept in place of the file's.
func (f *File) withMemberDeadlines(payload []byte) ([]byte, error) {
	if err := f.checkMemberDeadlines(); err != nil || !f.r.HasMemberDeadlines() {
		return payload, err
	}
	var r rdb.Reader
	r.OpenPayloadV17(payload)
	_, _ = r.Value() // An error ends the loop.
	var names []string
	values, deadlines := map[string]string{}, map[string]int64{}
	for field := range r.Fields() {
		name := string(field.Name)
		names, values[name] = append(names, name), string(field.Value)
	}
	for name, at := range f.r.MemberDeadlines() {
		if _, exists := values[string(name)]; exists {
			deadlines[string(name)] = at
		}
	}
	if err := errors.Join(r.Err(), f.r.Err()); err != nil || len(deadlines) == 0 {
		return payload, err
	}
	fields := func(yield func(name, value string) bool) {
		for i := 0; i < len(names) && yield(names[i], values[names[i]]); i++ {
		}
	}
	first := slices.Min(slices.Collect(maps.Values(deadlines)))
	w := rdb.NewPayload()
	w.Type(rdb.HashFields)
	w.HashFields(len(names), first, fields, func(name string) int64 { return deadlines[name] })
	return w.Payload(), nil
}
