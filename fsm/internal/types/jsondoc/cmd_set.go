package jsondoc

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const (
	errNotRoot    replyError = "ERR new objects must be created at the root"
	errIndefinite replyError = "Err wrong static path"
	errIndexRange replyError = "ERR array index out of range"
	errFPHA       replyError = "ERR invalid FPHA type"
	errFormat     replyError = "ERR wrong format"
)

// condition is NX, XX or neither.
type condition uint8

const (
	always condition = iota
	ifAbsent
	ifPresent
)

// parseSet accepts FPHA, which allows Redis to round arrays of floats. They keep their 64 bits here.
func (q *request) parseSet(conditional bool) (c condition, err error) {
	for args := q.args[4:]; len(args) > 0; args = args[1:] {
		fpha, format := conditional && engine.IsOption(args[0], "fpha"), engine.IsOption(args[0], "format")
		switch {
		case conditional && c == always && engine.IsOption(args[0], "nx"):
			c = ifAbsent
		case conditional && c == always && engine.IsOption(args[0], "xx"):
			c = ifPresent
		case !fpha && !format:
			return c, errSyntax
		case len(args) == 1:
			return c, q.errArity()
		case fpha && !command.HasWord(args[1:2], "bf16", "fp16", "fp32", "fp64"):
			return c, errFPHA
		case format && !command.HasWord(args[1:2], "json", "string"):
			return c, errFormat
		default:
			args = args[1:]
		}
	}
	return c, nil
}

// place says where a value goes: in place of the matches, or into them as a new member.
type place struct {
	adds bool
	name string
}

// locate finds the place for q.path in q.root. There are no matches if the condition fails or a parent is missing.
func (q *request) locate(c condition) (at place, err error) {
	switch {
	case q.root.Kind() == jsonval.None && c != ifPresent && !q.path.IsRoot():
		return at, errNotRoot
	case q.root.Kind() == jsonval.None && c == ifPresent:
		q.dropMatches()
		return at, nil
	case q.root.Kind() == jsonval.None:
		c = always
	case c == ifAbsent && !q.path.Definite():
		return at, errIndefinite
	}
	if err := q.find(&q.path, false); err != nil || len(q.matches) > 0 || c == ifPresent {
		if c == ifAbsent {
			q.dropMatches()
		}
		return at, err
	}
	if !q.path.Definite() {
		return at, errIndefinite
	}
	parent, name, named := q.path.CutLast()
	if !named {
		return at, errIndexRange
	}
	err = q.find(&parent, false)
	q.matches = slices.DeleteFunc(q.matches, func(m match) bool { return m.Kind() != jsonval.Object })
	return place{true, name}, err
}

// put changes q.root at a place. With merges, v is a patch for what is there.
func (q *request) put(at place, v parsed, merges bool) (changed bool, err error) {
	if err := q.multiply(jsonval.None, v.Size(), v.Memory()); err != nil {
		return false, err
	}
	if merges {
		if err := q.work(len(q.matches) * v.Size()); err != nil {
			return false, err
		}
	}
	return q.edit(!merges, func(m *match, old jsonval.Value) (jsonval.Value, error) {
		m.result = jsonval.NullValue
		switch {
		case len(m.ranks)+int(engine.BoolInt(at.adds))+v.depth > jsonval.DepthMax:
			return old, errDepth
		case at.adds:
			return old.Edit(nil, []jsonval.Member{{Name: at.name, Value: v.Value}}), nil
		case merges && old.Kind() != jsonval.None:
			if q.measures() && !q.lend(jsonval.MergeBytes(old, v.Value)) {
				return old, errOOM
			}
			return jsonval.Merge(old, v.Value), nil
		}
		return v.Value, nil
	})
}

// prepare opens the key of a key, a path and a value, and parses the other two.
func (q *request) prepare(triple [][]byte) (v parsed, err error) {
	if err = q.open(triple[0]); err == nil {
		v, err = q.parseValue(triple[2])
	}
	if err == nil {
		err = q.parsePath(store.UnsafeString(triple[1]))
	}
	return v, err
}

func set(q *request) error { return q.setOrMerge(false, "json.set") }

func merge(q *request) error { return q.setOrMerge(true, "json.merge") }

func (q *request) setOrMerge(merges bool, event string) error {
	c, err := q.parseSet(!merges)
	if err != nil {
		return err
	}
	v, err := q.prepare(q.args[1:])
	if err != nil {
		return err
	}
	at, err := q.locate(c)
	if err != nil || len(q.matches) == 0 {
		return q.nullOr(err)
	}
	if _, err = q.put(at, v, merges); err == nil {
		err = q.commit(event)
	}
	if err == nil {
		q.r.Simple("OK")
	}
	return err
}

// mset stores nothing unless all triples are valid. As in Redis, each is judged by the document as it was before the
// call, and then applied if it still has a place.
func mset(q *request) error {
	if len(q.args)%3 != 1 {
		return q.errArity()
	}
	roots := map[string]jsonval.Value{}
	var changed [][]byte
	for triple := range slices.Chunk(q.args[1:], 3) {
		v, err := q.prepare(triple)
		if err != nil {
			return err
		}
		at, err := q.locate(always)
		if err != nil {
			return err
		}
		before := q.root
		if root, again := roots[store.UnsafeString(q.key)]; again && len(q.matches) > 0 {
			q.root, before = root, root
			if at, err = q.locate(always); err == errIndefinite || err == errIndexRange {
				continue
			}
		}
		done := false
		if err == nil {
			done, err = q.put(at, v, false)
		}
		if err == nil {
			err = q.reserveBeyond(before)
		}
		if err != nil {
			return err
		}
		if done {
			roots[store.UnsafeString(q.key)], changed = q.root, append(changed, q.key)
		}
	}
	for _, key := range changed {
		q.key, q.item, q.root = key, q.tx.Peek(key), roots[store.UnsafeString(key)]
		q.store("json.mset")
	}
	q.r.Simple("OK")
	return nil
}

// del removes the key too if it leaves an empty array or object, as Redis 8 does.
func del(q *request) error {
	err := q.findToWrite(q.pathArg(2))
	if err == errNoKey {
		q.r.Int(0)
		return nil
	}
	removed := int64(0)
	if err == nil {
		_, err = q.edit(true, func(m *match, _ jsonval.Value) (jsonval.Value, error) {
			m.result = jsonval.NullValue
			removed++
			return jsonval.Value{}, nil
		})
	}
	switch {
	case err != nil:
		return err
	case removed == 0:
	case q.root.Len() == 0:
		q.tx.Delete(q.item)
		q.tx.Event(command.EventModule, "json.del", q.key)
	default:
		q.store("json.del")
	}
	q.r.Int(removed)
	return nil
}

func clearValues(q *request) error {
	if len(q.args) > 3 {
		return q.errArity()
	}
	if err := q.findToWrite(q.pathArg(2)); err != nil {
		return err
	}
	q.matches = slices.DeleteFunc(q.matches, func(m match) bool {
		return m.Len() == 0 && (!m.IsNumber() || m.Float() == 0)
	})
	cleared := int64(0)
	_, err := q.edit(true, func(m *match, v jsonval.Value) (jsonval.Value, error) {
		m.result = count(0)
		if v.IsContainer() {
			m.result = emptyLike(v)
		}
		cleared++
		return m.result, nil
	})
	if err != nil {
		return err
	}
	if cleared > 0 {
		q.store("json.clear")
	}
	q.r.Int(cleared)
	return nil
}
