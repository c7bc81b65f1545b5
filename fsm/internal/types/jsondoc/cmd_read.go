package jsondoc

import (
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonpath"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const errFormatRESP2 replyError = "ERR FORMAT argument is not supported on RESP2"

func (q *request) errArity() error {
	return replyError("ERR wrong number of arguments for '" + engine.Table.Lookup(q.args).Name + "' command")
}

// getOptions are the arguments of JSON.GET.
type getOptions struct {
	jsonval.Format
	reply replyFormat
	paths []string
}

// parseGet takes any argument that is no option for a path.
func (q *request) parseGet(paths []string) (o getOptions, err error) {
	for args := q.args[2:]; len(args) > 0 && err == nil; args = args[1:] {
		var option *string
		var format string
		switch arg := args[0]; {
		case engine.IsOption(arg, "indent"):
			option = &o.Indent
		case engine.IsOption(arg, "newline"):
			option = &o.Newline
		case engine.IsOption(arg, "space"):
			option = &o.Space
		case engine.IsOption(arg, "format"):
			option = &format
		case engine.IsOption(arg, "noescape"): // It has had no effect since RedisJSON 2.
			continue
		default:
			paths = append(paths, store.UnsafeString(arg))
			continue
		}
		if args = args[1:]; len(args) == 0 {
			return o, q.errArity()
		}
		*option = store.UnsafeString(args[0])
		switch {
		case option != &format:
		case command.IsRESP3(q.r):
			o.reply, err = parseReplyFormat(args[0], formatString)
		case len(paths) == 0:
			err = errFormatRESP2
		}
	}
	o.paths = paths
	if len(paths) == 0 {
		o.paths = append(paths, ".")
	}
	return o, err
}

func get(q *request) error {
	// Whether the options are valid depends on the client's protocol, which the other nodes do not know. So the key is
	// looked up in any case, because in an entry that removes it if it has expired.
	o, err := q.parseGet(q.onePath[:0])
	switch err = cmp.Or(err, q.open(q.args[1])); {
	case err != nil:
		return err
	case q.item == nil:
		q.r.Null()
		return nil
	case o.reply != formatString:
		return q.getExpanded(o)
	case len(o.paths) > 1:
		return q.replyText(o.Format, func(p *jsonval.Printer) error { return q.printPaths(p, o.paths) })
	}
	return q.getPath(o.paths[0], o.Format)
}

func (q *request) getPath(path string, f jsonval.Format) error {
	if err := q.read(path); err != nil {
		return err
	}
	return q.replyText(f, func(p *jsonval.Printer) error { return q.printMatches(p, q.path.Legacy()) })
}

// printPaths prints an object with a member for each path. One JSONPath among them makes all members lists.
func (q *request) printPaths(p *jsonval.Printer, paths []string) error {
	legacy, seen := true, map[string]bool{}
	for _, path := range paths {
		legacy = legacy && jsonpath.IsLegacy(path)
	}
	p.Open(jsonval.Object)
	for _, path := range paths {
		if seen[path] {
			continue
		}
		p.Next(len(seen))
		p.Name(path)
		seen[path] = true
		err := q.parsePath(path)
		if err == nil {
			err = q.find(&q.path, legacy)
		}
		if err == nil {
			err = q.printMatches(p, legacy)
		}
		if err != nil || p.Stopped() {
			return err
		}
	}
	p.Close(jsonval.Object, len(seen))
	return nil
}

func (q *request) getExpanded(o getOptions) error {
	lists := make([][]match, len(o.paths))
	for i, path := range o.paths {
		err := q.parsePath(path)
		if err == nil {
			err = q.find(&q.path, false)
		}
		if err == nil {
			err = q.visitMatches(2)
		}
		if err != nil {
			return err
		}
		lists[i], q.matches = q.matches, nil
	}
	q.r.Array(len(lists))
	for _, list := range lists {
		q.r.Array(len(list))
		for _, m := range list {
			q.replyExpanded(m.Value, o.reply)
		}
	}
	return nil
}

// mget replies null for a key of another type, and for a malformed path.
func mget(q *request) error {
	keys := q.args[1 : len(q.args)-1]
	valid := q.parsePath(q.pathArg(len(q.args)-1)) == nil
	ends := make([]int, len(keys)) // of their texts
	err := q.printText(jsonval.Format{}, func(p *jsonval.Printer) (err error) {
		for i := 0; i < len(keys) && err == nil && !p.Stopped(); i++ {
			if q.open(keys[i]) == nil && q.item != nil && valid {
				if err = q.find(&q.path, q.path.Legacy()); err == nil {
					_ = q.printMatches(p, q.path.Legacy()) // A missing value has no text.
				}
			}
			ends[i] = len(p.Buf)
		}
		return err
	})
	if err != nil {
		return err
	}
	q.r.Array(len(keys))
	from := 0
	for _, end := range ends {
		if end == from {
			q.r.Null()
		} else {
			q.r.Bulk(q.printer.Buf[from:end])
		}
		from = end
	}
	return nil
}

// inspection is a read that replies something for each match. Each error may be nil, for which the reply is null.
type inspection struct {
	// kind is that of the values that it is for, or None for all.
	kind  jsonval.Kind
	reply func(q *request, v jsonval.Value)
	// stepsPerByte is not 0 if reply goes through the value.
	stepsPerByte int
	// charge replaces stepsPerByte from release.LevelJSONCharges on, if reply needs only a part of the value. It runs
	// for every match before the reply begins, because the call may still fail.
	charge func(q *request, v jsonval.Value) error
	// noKey is the error for a JSONPath. The others are for a legacy path.
	noKey, legacyNoKey, noPath, otherKind error
}

// inspect runs an inspection on the key at an index, which the path follows.
func (q *request) inspect(at int, in *inspection) error {
	path := q.pathArg(at + 1)
	if err := q.open(q.args[at]); err != nil {
		return err
	}
	switch {
	case q.item == nil && jsonpath.IsLegacy(path):
		return q.nullOr(in.legacyNoKey)
	case q.item == nil:
		return q.nullOr(in.noKey)
	}
	if err := q.read(path); err != nil {
		return err
	}
	if err := q.chargeInspection(in); err != nil {
		return err
	}
	switch {
	case !q.path.Legacy():
		q.r.Array(len(q.matches))
	case len(q.matches) == 0:
		return q.nullOr(in.noPath)
	}
	for i := range q.matches {
		switch v := q.matches[i].Value; {
		case in.kind == jsonval.None || v.Kind() == in.kind:
			in.reply(q, v)
		case q.path.Legacy():
			return in.otherKind
		default:
			q.r.Null()
		}
	}
	return nil
}

func (q *request) chargeInspection(in *inspection) error {
	if in.charge == nil || !q.tx.HasLevel(release.LevelJSONCharges) {
		return q.visitMatches(in.stepsPerByte)
	}
	err := q.visitMatches(0)
	for i := 0; i < len(q.matches) && err == nil; i++ {
		if v := q.matches[i].Value; v.Kind() == in.kind {
			err = in.charge(q, v)
		}
	}
	return err
}

func (q *request) nullOr(err error) error {
	if err == nil {
		q.r.Null()
	}
	return err
}

func (in inspection) run(q *request) error { return q.inspect(1, &in) }

func replyLen(q *request, v jsonval.Value) { q.r.Int(int64(v.Len())) }

var (
	strlen = inspection{
		kind: jsonval.String, reply: func(q *request, v jsonval.Value) { q.r.Int(int64(len(v.Str()))) },
		noKey: errNoKey, noPath: errNoPath, otherKind: errExpected + "string",
	}
	arrlen = inspection{kind: jsonval.Array, reply: replyLen, noKey: errNoKey, noPath: errNoPath, otherKind: errNoArray}
	objlen = inspection{kind: jsonval.Object, reply: replyLen, noKey: errNoObject, otherKind: errExpected + "object"}
	resp   = inspection{reply: (*request).replyRESP, stepsPerByte: 2, noPath: errNoPath}

	objkeys = inspection{
		kind: jsonval.Object, reply: replyNames, stepsPerByte: 1, charge: chargeNames,
		noKey: errNoKey, otherKind: errNoObject,
	}
)

func chargeNames(q *request, v jsonval.Value) error {
	for name := range v.All() {
		if err := q.work(1 + len(name)); err != nil {
			return err
		}
	}
	return nil
}

func replyNames(q *request, v jsonval.Value) {
	q.r.Array(v.Len())
	for name := range v.All() {
		q.r.BulkString(name)
	}
}

// typeOf wraps its reply in one more array in RESP3.
func typeOf(q *request) error {
	err := q.open(q.args[1])
	if err == nil && q.item != nil {
		err = q.read(q.pathArg(2))
	}
	if err != nil {
		return err
	}
	if command.IsRESP3(q.r) {
		q.r.Array(1)
	}
	if q.item != nil && !q.path.Legacy() {
		q.r.Array(len(q.matches))
	} else if len(q.matches) == 0 {
		q.r.Null()
	}
	for i := range q.matches {
		q.r.BulkString(q.matches[i].Kind().String())
	}
	return nil
}

func debugMemory(q *request) error {
	const absent replyError = "absent"
	err := q.inspect(2, &inspection{
		reply: func(q *request, v jsonval.Value) { q.r.Int(int64(v.Memory())) },
		noKey: absent, legacyNoKey: absent, noPath: errNoPath,
	})
	switch {
	case err != absent:
		return err
	case jsonpath.IsLegacy(q.pathArg(3)):
		q.r.Int(0)
	default:
		q.r.Array(0)
	}
	return nil
}

const arrindexArgsMax = 6

func arrindex(q *request) error {
	if len(q.args) > arrindexArgsMax {
		return q.errArity()
	}
	sought, err := q.parseValue(q.args[3])
	var bounds [2]int64
	for i, arg := range q.args[4:] {
		if err == nil {
			bounds[i], err = integerArg(arg)
		}
	}
	if err != nil {
		return err
	}
	s := arraySearch{sought: sought.Value, start: bounds[0], stop: bounds[1]}
	return q.inspect(1, &inspection{
		kind: jsonval.Array, stepsPerByte: compareSteps, charge: s.charge, reply: s.reply,
		noKey: errNoPath, legacyNoKey: errNoPath, noPath: errNoPath, otherKind: errExpected + "array",
	})
}

// compareSteps is the work of comparing two values, for each byte. Values of different sizes count as one byte.
const compareSteps = 2

// arraySearch looks for a value from start up to stop, which is excluded, and stands for the end if it is 0.
type arraySearch struct {
	sought      jsonval.Value
	start, stop int64
	// found has the results that charge has come upon and that reply has yet to write.
	found []int64
}

func (s *arraySearch) charge(q *request, array jsonval.Value) error {
	rank, err := s.indexIn(array, q.work)
	s.found = append(s.found, rank)
	return err
}

func (s *arraySearch) reply(q *request, array jsonval.Value) {
	if len(s.found) == 0 { // Below release.LevelJSONCharges the whole array has been paid for, and not searched yet.
		rank, _ := s.indexIn(array, func(int) error { return nil })
		q.r.Int(rank)
		return
	}
	q.r.Int(s.found[0])
	s.found = s.found[1:]
}

// indexIn returns the rank of the value, or -1. It calls work before each comparison.
func (s *arraySearch) indexIn(array jsonval.Value, work func(steps int) error) (int64, error) {
	stop := s.stop
	if stop <= 0 {
		stop += int64(array.Len())
	}
	rank := int64(clampIndex(s.start, array.Len()))
	for _, v := range array.From(int(rank)) {
		if rank >= stop {
			break
		}
		steps := compareSteps
		if v.Size() == s.sought.Size() {
			steps *= v.Size()
		}
		if err := work(steps); err != nil || jsonval.Equal(v, s.sought) {
			return rank, err
		}
		rank++
	}
	return -1, nil
}

// clampIndex returns the rank that is nearest to an index, which counts from the end if it is negative.
func clampIndex(index int64, length int) int {
	if index < 0 {
		index += int64(length)
	}
	return int(max(min(index, int64(length-1)), 0))
}
