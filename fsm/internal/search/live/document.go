package live

import (
	"cmp"
	"math"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/expr"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonpath"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// ParseSchema parses the arguments of a definition that has been accepted.
func ParseSchema(args []string) (*schema.Definition, error) {
	return ParseSchemaAt(args, math.MaxUint32)
}

// ParseSchemaAt parses those of a new definition, and refuses the options that a cluster level lacks.
func ParseSchemaAt(args []string, level uint32) (*schema.Definition, error) {
	return schema.Parse(args, func(path string) (any, error) {
		p, err := jsonpath.Parse(path)
		// Unlike the JSON commands, search reads "$name" as "$.name".
		if err == nil && level >= release.LevelSearchFilters && strings.HasPrefix(path, "$") && jsonpath.IsLegacy(path) {
			if dotted, err := jsonpath.Parse("$." + path[1:]); err == nil {
				return dotted, nil
			}
		}
		return p, err
	}, level)
}

// Reader presents items as documents. Each is valid until the next.
type Reader struct {
	// Now is the log time, by which fields of hashes expire.
	Now int64
	// Meter, if not nil, is told of the work on JSON documents and large hashes.
	Meter interface {
		Spend(steps int)
		Hold(bytes int)
	}

	// OnNeed, if not nil, implements schema.Document.Need.
	OnNeed func(bytes int)

	// steps is the work of reading the document for an index. Reading fails beyond stepsMax, unless that is 0.
	steps, stepsMax int

	packed store.PackedHeader
	hash   hashDocument
	json   jsonDocument
}

// Open returns an item as a document, or nil if an index does not cover it, whatever its values.
func (r *Reader) Open(d *catalog.Definition, s *schema.Definition, it *store.Item) schema.Document {
	if it == nil || d.Since != 0 && it.Version <= d.Since || !s.HasPrefixOf(it.Key()) {
		return nil
	}
	if s.JSON {
		root, ok := jsondoc.RootOf(it)
		if !ok {
			return nil
		}
		r.json.root, r.json.reader = root, r
		r.json.stepsLeft = min(documentStepsBase+documentStepsPerByte*int64(root.Size()), documentStepsMax)
		return &r.json
	}
	if it.Kind() != store.HashType.Kind {
		return nil
	}
	r.hash = hashDocument{r.packed.Of(it).(*store.Hash), r}
	return &r.hash
}

func (r *Reader) spend(steps int) {
	if r.Meter != nil {
		r.Meter.Spend(steps)
	}
}

func (r *Reader) need(bytes int) {
	if r.OnNeed != nil {
		r.OnNeed(bytes)
	}
}

func (h *hashDocument) Need(bytes int) { h.reader.need(bytes) }

func (j *jsonDocument) Need(bytes int) { j.reader.need(bytes) }

// errOverdrawn never counts as a failure of the document, because a job reads that again without a limit.
const errOverdrawn = cmdargs.Error("the document takes too long to be indexed under the lock")

// loadSteps is the work for each byte that a FILTER or a score loads, which functions may go over several times.
const loadSteps = 8

// charge announces work, and fails if that is more than the reader may do.
func (r *Reader) charge(steps int) error {
	r.steps += steps
	if r.stepsMax != 0 && r.steps > r.stepsMax {
		return errOverdrawn
	}
	return nil
}

// IsExpired implements store.LogRules.
func (r *Reader) IsExpired(at int64) bool { return at != 0 && at <= r.Now }

// HashSmallFieldsMax implements store.LogRules. Only writes use it.
func (r *Reader) HashSmallFieldsMax() int { return store.HashSmallFieldsMax }

type hashDocument struct {
	hash   *store.Hash
	reader *Reader
}

func (h *hashDocument) Values(dst []schema.Value, p schema.Path) ([]schema.Value, error) {
	text, exists := h.hash.Get(h.reader, store.UnsafeBytes(p.Text))
	if exists {
		dst = append(dst, schema.Value{Text: text})
	}
	return dst, h.reader.charge(fieldSteps + len(text)/4)
}

func (h *hashDocument) Load(p schema.Path, _ bool) expr.Value {
	if text, exists := h.hash.Get(h.reader, store.UnsafeBytes(p.Text)); exists {
		if err := h.reader.charge(loadSteps * len(text)); err != nil {
			panic(err)
		}
		return expr.Str(text)
	}
	return expr.Value{}
}

func (h *hashDocument) Content(dst []string, _ bool) []string {
	h.reader.spend(4 * h.hash.Size())
	if dst == nil {
		dst = make([]string, 0, 2*h.hash.Size())
	}
	for name, text := range h.hash.Fields.All() {
		if !h.reader.IsExpired(h.hash.Deadline(name)) {
			dst = append(dst, name, text)
		}
	}
	return dst
}

// nextDeadline returns when the next of the fields that an index reads will expire, or 0.
func (h *hashDocument) nextDeadline(s *schema.Definition) (next int64) {
	if h.hash.Deadlines == nil {
		return 0
	}
	for path := range s.Paths {
		if at := h.hash.Deadline(path.Text); at > h.reader.Now && (next == 0 || at < next) {
			next = at
		}
	}
	return next
}

type jsonDocument struct {
	root   jsonval.Value
	reader *Reader
	search jsonpath.Search
	// stepsLeft applies without a Meter.
	stepsLeft int64
}

// All paths of an index together may take this much work on a document. It decides what FT.DROPINDEX DD deletes, so
// changing it needs a new cluster level.
const (
	documentStepsBase    = 10_000_000
	documentStepsPerByte = 128
	documentStepsMax     = 200_000_000
)

const errDocumentWork = cmdargs.Error("the paths of the index take too much work on this document")

func (j *jsonDocument) work(steps int) error {
	if j.reader.Meter != nil {
		j.reader.spend(steps)
	} else if j.stepsLeft -= int64(steps); j.stepsLeft < 0 {
		return errDocumentWork
	}
	return j.reader.charge(steps)
}

func (j *jsonDocument) each(p schema.Path, found func(jsonval.Value) bool) error {
	if j.search.OnWork == nil {
		j.search.OnWork = j.work
	}
	return j.search.Run(p.Compiled.(*jsonpath.Path), j.root, found)
}

// valuesMax allows the longest vectors in more than the most tags.
const valuesMax = 1 << 20

func (j *jsonDocument) Values(dst []schema.Value, p schema.Path) ([]schema.Value, error) {
	tooMany, first := false, len(dst)
	err := j.each(p, func(v jsonval.Value) bool {
		if v.Kind() != jsonval.Array {
			j.Need(schema.ValueBytes * len(dst))
			dst = append(dst, scalar(v))
			return len(dst) <= schema.DocumentTotalMax // Extract fails beyond that.
		}
		if tooMany = len(dst)+v.Len() > valuesMax; tooMany {
			return false
		}
		j.Need(schema.ValueBytes * (len(dst) + v.Len()))
		dst = append(dst, schema.Value{Kind: schema.Array})
		for _, element := range v.All() {
			dst = append(dst, scalar(element))
		}
		return true
	})
	if tooMany {
		err = cmdargs.Errorf("there are more than %d values", valuesMax)
	}
	steps := 0
	for _, v := range dst[first:] {
		steps += 1 + len(v.Text)/4
	}
	return dst, cmp.Or(err, j.reader.charge(steps))
}

func scalar(v jsonval.Value) schema.Value {
	switch v.Kind() {
	case jsonval.String:
		return schema.Value{Text: v.Str()}
	case jsonval.Int, jsonval.Float:
		return schema.Value{Kind: schema.Number, Num: v.Float()}
	case jsonval.Bool:
		return schema.Value{Kind: schema.Bool, Text: v.String()}
	case jsonval.Null:
		return schema.Value{Kind: schema.Null}
	}
	return schema.Value{Kind: schema.Other}
}

// afford announces the printing of a value. Only a large one counts as memory before it is printed.
func (j *jsonDocument) afford(v jsonval.Value, printed int) {
	const largeBytes = 1 << 20
	j.reader.spend(v.Size() / 2)
	if j.reader.Meter != nil && printed+v.Size() > largeBytes {
		j.reader.Meter.Hold(2 * v.Size())
	}
}

func (j *jsonDocument) Load(p schema.Path, all bool) (loaded expr.Value) {
	var list []byte
	var overdrawn error
	tooLarge := false
	err := j.each(p, func(v jsonval.Value) bool {
		if tooLarge = j.reader.Meter == nil && v.Size() > schema.DocumentTextBytesMax; tooLarge {
			return false
		}
		if overdrawn = j.reader.charge(loadSteps * v.Size()); overdrawn != nil {
			return false
		}
		j.afford(v, len(list))
		if all {
			loaded.Sole = list == nil && v.Kind() != jsonval.Array
			if list == nil {
				loaded.First = new(firstOf(v))
			}
			list = v.AppendText(append(list, ','))
			return true
		}
		loaded = valueOf(v)
		return false
	})
	if tooLarge {
		err = schema.ErrLoadsTooMuch
	}
	if err = cmp.Or(err, overdrawn); err != nil {
		panic(cmdargs.Error(err.Error()))
	}
	if list != nil {
		list[0] = '['
		loaded.Kind, loaded.Str = expr.String, store.UnsafeString(append(list, ']'))
	}
	return loaded
}

// firstOf is valueOf, but takes the first element for an array.
func firstOf(v jsonval.Value) expr.Value {
	if v.Kind() != jsonval.Array {
		return valueOf(v)
	}
	for _, element := range v.All() {
		return valueOf(element)
	}
	return expr.Value{}
}

func valueOf(v jsonval.Value) expr.Value {
	switch v.Kind() {
	case jsonval.String:
		return expr.Str(v.Str())
	case jsonval.Int, jsonval.Float:
		return expr.Value{Kind: expr.Number, Num: v.Float(), Str: v.String()}
	case jsonval.Null:
		return expr.Value{Kind: expr.Null}
	case jsonval.Bool: // as in Redis
		if v.Bool() {
			return expr.Num(1)
		}
		return expr.Num(0)
	}
	return expr.Str(v.String())
}

func (j *jsonDocument) Content(dst []string, all bool) []string {
	j.afford(j.root, 0)
	if all {
		return append(dst, "$", "["+j.root.String()+"]")
	}
	return append(dst, "$", j.root.String())
}
