package jsondoc

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const errBounds replyError = "ERR index out of bounds"

func arrappend(q *request) error {
	return q.insert(q.args[3:], "json.arrappend", func(length int64) int64 { return length })
}

func arrinsert(q *request) error {
	index, err := integerArg(q.args[3])
	if err != nil {
		return err
	}
	return q.insert(q.args[4:], "json.arrinsert", func(length int64) int64 {
		if index < 0 {
			return index + length
		}
		return index
	})
}

// insert adds values to each array, before the rank that at returns for its length.
func (q *request) insert(texts [][]byte, event string, at func(length int64) int64) error {
	elements := make([]jsonval.Member, len(texts))
	depth, size, memory := 0, 0, 0
	for i, text := range texts {
		v, err := q.parseValue(text)
		if err != nil {
			return err
		}
		elements[i].Value, depth, size, memory = v.Value, max(depth, v.depth), size+v.Size(), memory+v.Memory()
	}
	err := q.findToWrite(q.pathArg(2))
	if err == nil {
		err = q.multiply(jsonval.Array, size, memory)
	}
	if err != nil {
		return err
	}
	err = q.update(isArray, event, func(m *match, v jsonval.Value) (jsonval.Value, error) {
		rank := at(int64(v.Len()))
		switch {
		case rank < 0 || rank > int64(v.Len()):
			return v, errBounds
		case len(m.ranks)+1+depth > jsonval.DepthMax:
			return v, errDepth
		}
		m.result = count(v.Len() + len(elements))
		return v.Splice(int(rank), int(rank), elements...), q.work(engine.ElementSteps * len(elements))
	})
	if err != nil {
		return err
	}
	return q.replyResults(errNoArray, q.replyCount)
}

// cutFormat takes the option FORMAT out of the arguments of JSON.ARRPOP. Alone, the word is a path.
func cutFormat(args [][]byte) (rest [][]byte, format []byte) {
	if len(args) < 4 || !engine.IsOption(args[2], "format") {
		return args, nil
	}
	return slices.Concat(args[:2], args[4:]), args[3]
}

const errLegacyFormat replyError = "ERR Legacy paths are supported only with the default format"

// arrpop accepts FORMAT in RESP2 too, because the other nodes do not know the client's protocol.
func arrpop(q *request) (err error) {
	args, option := cutFormat(q.args)
	format, path, index := formatStrings, ".", int64(-1)
	if option != nil {
		if format, err = parseReplyFormat(option, formatStrings); err != nil {
			return err
		}
	}
	if len(args) > 4 {
		return q.errArity()
	}
	if len(args) > 2 {
		path = store.UnsafeString(args[2])
	}
	if n, ok := command.ParseInt(args[len(args)-1]); ok && len(args) == 4 { // RedisJSON ignores a malformed index.
		index = n
	}
	if err := q.findToWrite(path); err != nil {
		return err
	}
	if option != nil && q.path.Legacy() {
		return errLegacyFormat
	}
	hasElements := func(v jsonval.Value) bool { return isArray(v) && v.Len() > 0 }
	err = q.update(hasElements, "json.arrpop", func(m *match, v jsonval.Value) (jsonval.Value, error) {
		rank := clampIndex(index, v.Len())
		_, m.result = v.At(rank)
		err := q.work(m.result.Size())
		if err == nil {
			err = q.borrow(2 * m.result.Size())
		}
		return v.Splice(rank, rank+1), err
	})
	if err != nil {
		return err
	}
	err = q.replyResults(errNoArray, func(v jsonval.Value) { q.replyExpanded(v, format) })
	if err != nil && slices.ContainsFunc(q.matches, func(m match) bool { return isArray(m.Value) }) {
		return q.nullOr(nil) // The arrays are empty.
	}
	return err
}

func arrtrim(q *request) error {
	start, err := integerArg(q.args[3])
	if err != nil {
		return err
	}
	stop, err := integerArg(q.args[4])
	if err == nil {
		err = q.findToWrite(q.pathArg(2))
	}
	if err != nil {
		return err
	}
	err = q.update(isArray, "json.arrtrim", func(m *match, v jsonval.Value) (jsonval.Value, error) {
		n := v.Len()
		from, to := clampIndex(start, n), clampIndex(stop, n)+1
		if start >= int64(n) || from >= to || n == 0 {
			m.result = count(0)
			return jsonval.EmptyArray, nil
		}
		m.result = count(to - from)
		if to < n {
			v = v.Splice(to, n)
		}
		if from > 0 {
			v = v.Splice(0, from)
		}
		return v, q.work(n - (to - from))
	})
	if err != nil {
		return err
	}
	return q.replyResults(errNoArray, q.replyCount)
}
