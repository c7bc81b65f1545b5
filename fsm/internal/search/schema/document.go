package schema

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/expr"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/geohash"
)

// The limits of what one index takes from one document.
const (
	DocumentTextBytesMax = 4 << 20
	DocumentValuesMax    = 1 << 16 // tags, numbers and strings in one field
	DocumentVectorsMax   = 256     // in one field
	// DocumentTotalMax counts the values and the elements of vectors in all fields, which may read the same ones.
	DocumentTotalMax = 1 << 21
)

// Kind is the type of a Value.
type Kind uint8

// The kinds. All values of a hash are strings.
const (
	String Kind = iota
	Number
	Bool
	Null
	// Array precedes the elements of an array. Other is an object, or an array within an array.
	Array
	Other
)

// Value is something that a path has found. The Text of a Bool is "true" or "false".
type Value struct {
	Kind Kind
	Text string
	Num  float64
}

// Document is a hash or a JSON document. The strings that it returns are valid until the key changes.
type Document interface {
	// Values appends what a path finds.
	Values(dst []Value, p Path) ([]Value, error)
	// Load returns the first value that a path finds, with arrays and objects as JSON text. With all, a JSON document
	// returns the text of an array of all of them. It may panic with a cmdargs.Error.
	Load(p Path, all bool) expr.Value
	// Content appends the names and values that stand for the whole document. all is as for Load.
	Content(dst []string, all bool) []string
	// Need announces the working memory that Extract is about to reach. It may panic. The amounts decide whether
	// FT.DROPINDEX DD is refused, so changing them needs a new cluster level.
	Need(bytes int)
}

// ValueBytes is the working memory for a value that a path has found, in a slice that grows.
const ValueBytes = 72

// Load returns the value of a field for sorting or computing.
func (f *Field) Load(doc Document, all bool) expr.Value {
	v := doc.Load(f.Path, all)
	if f.Type == Numeric && v.Kind == expr.String {
		if x, ok := cmdargs.ParseFloat(v.Str); ok {
			v.Kind, v.Num = expr.Number, x
		}
	}
	return v
}

// Record is what an index takes from a document. It can be reused, and shares the document's strings.
type Record struct {
	Score    float64
	Language text.Language
	Fields   []Content // by Field.Place

	values           []Value
	total, textBytes int
}

// Weight is roughly proportional to the memory that an index needs for the record, in units of up to 200 bytes.
func (r *Record) Weight() int { return len(r.Fields) + r.total + r.textBytes/2 }

// contentBytes is the most that a value takes in a Content.
const contentBytes = 20

// Content is what a document has in one field.
type Content struct {
	Present bool
	// Strings are the texts or the tags, and Numbers the numbers or the geohashes.
	Strings []string
	Numbers []float64
	// Elements are those of all vectors, one after the other.
	Elements []float32
	// Blob is the value of a hash from which the elements were decoded.
	Blob string
}

// Forget drops the references to the last document.
func (r *Record) Forget() {
	const retainedMax = 4096
	clear(r.values[:cap(r.values)])
	if cap(r.values) > retainedMax {
		r.values = nil
	}
	left := retainedMax + len(r.Fields)
	for i := range r.Fields {
		c := &r.Fields[i]
		clear(c.Strings[:cap(c.Strings)])
		c.Blob = ""
		if held := cap(c.Strings) + cap(c.Numbers) + cap(c.Elements); held <= left {
			left -= held
		} else {
			*c = Content{}
		}
	}
}

// ErrFiltered says that the FILTER of an index leaves a document out.
var ErrFiltered = errors.New("the filter rejects the document")

// ErrLoadsTooMuch bounds the work and the memory of a filter, each of whose references to a value counts.
var ErrLoadsTooMuch = cmdargs.Errorf("the score or the filter reads more than %d bytes", DocumentTextBytesMax)

// FieldError says why a document cannot be indexed.
type FieldError struct {
	Field *Field
	Err   error
}

func (e *FieldError) Error() string { return fmt.Sprintf("field `%s`: %v", e.Field.Name, e.Err) }

// Extract fills r, or returns ErrFiltered or another error. As in Redis, one bad value keeps the whole document out.
func (d *Definition) Extract(r *Record, key string, doc Document) (err error) {
	defer cmdargs.Catch(&err)
	if d.filter != nil && !d.passes(key, doc) {
		return ErrFiltered
	}
	if len(r.Fields) != len(d.Fields) {
		r.Fields = make([]Content, len(d.Fields))
	}
	r.Score, r.total, r.textBytes = d.Score, 0, 0
	if d.ScoreField != nil {
		if score, ok := doc.Load(*d.ScoreField, false).Float(); ok && math.Abs(score) <= weightMax {
			r.Score = score
		}
	}
	r.Language = d.languageOf(doc)
	for i, f := range d.Fields {
		c := &r.Fields[i]
		*c = Content{Strings: c.Strings[:0], Numbers: c.Numbers[:0], Elements: c.Elements[:0]}
		if f.NoIndex {
			continue
		}
		if r.values, err = doc.Values(r.values[:0], f.Path); err == nil {
			c.Present, err = len(r.values) > 0, r.take(c, f, d.JSON)
		}
		if err != nil {
			return &FieldError{f, err}
		}
		if r.total += max(len(r.values), len(c.Strings)+len(c.Elements)); r.total > DocumentTotalMax {
			return errTooManyInAll
		}
		doc.Need(contentBytes*r.total + r.textBytes)
	}
	return nil
}

// languageOf takes the language of the index for one that it does not know, so that the document is still found.
func (d *Definition) languageOf(doc Document) text.Language {
	if d.LanguageField != nil {
		if language, found := text.LanguageNamed(doc.Load(*d.LanguageField, false).Str); found {
			return language
		}
	}
	return d.Language
}

// passes is false if the filter fails. It panics with a cmdargs.Error if the document is too much for it.
func (d *Definition) passes(key string, doc Document) bool {
	row, bytes := make([]expr.Value, len(d.filterFields)), 0
	for i, f := range d.filterFields {
		row[i] = expr.Str(key)
		if f != nil {
			row[i] = f.Load(doc, false)
		}
		if bytes += len(row[i].Str); bytes > DocumentTextBytesMax {
			panic(ErrLoadsTooMuch)
		}
	}
	doc.Need(expr.WorkingBytes(bytes+len(d.Filter), d.splits))
	var ignored error
	defer cmdargs.Catch(&ignored)
	return d.filter(row).True()
}

var (
	errTooMuchText   = fmt.Errorf("the document has more than %d bytes of text and tags", DocumentTextBytesMax)
	errTooManyValues = fmt.Errorf("there are more than %d values", DocumentValuesMax)
	errTooManyInAll  = fmt.Errorf("the fields have more than %d values in all", DocumentTotalMax)
)

func (r *Record) take(c *Content, f *Field, json bool) error {
	if f.Type == Vector {
		return c.takeVectors(&f.Vector, r.values, json)
	}
	for _, v := range r.values {
		if r.textBytes += len(v.Text); r.textBytes > DocumentTextBytesMax {
			return errTooMuchText
		}
		if err := c.takeValue(f, v, json); err != nil {
			return err
		}
		if len(c.Strings)+len(c.Numbers) > DocumentValuesMax {
			return errTooManyValues
		}
	}
	return nil
}

func (c *Content) takeValue(f *Field, v Value, json bool) error {
	switch {
	case v.Kind == Null, v.Kind == Array:
	case f.Type == Text && v.Kind == String:
		c.Strings = append(c.Strings, v.Text)
	case f.Type == Tag && (v.Kind == String || v.Kind == Bool):
		c.takeTags(f, v.Text)
	case f.Type == Numeric && v.Kind == Number:
		c.Numbers = append(c.Numbers, v.Num)
	case f.Type == Numeric && !json:
		x, ok := cmdargs.ParseFloat(v.Text)
		if !ok {
			return fmt.Errorf("invalid numeric value: '%.40s'", v.Text)
		}
		c.Numbers = append(c.Numbers, x)
	case f.Type == Geo && v.Kind == String:
		p, ok := expr.ParsePoint(v.Text)
		if !ok {
			return fmt.Errorf("invalid geo string: '%.40s'", v.Text)
		}
		c.Numbers = append(c.Numbers, float64(geohash.Encode(p)))
	default:
		return fmt.Errorf("invalid JSON type for a %s field", TypeNames[f.Type])
	}
	return nil
}

func (c *Content) takeTags(f *Field, s string) {
	for more := true; more && len(c.Strings) <= DocumentValuesMax; {
		tag := s
		if more = f.Separator != ""; more {
			tag, s, more = strings.Cut(s, f.Separator)
			tag = strings.Trim(tag, " \t\n\v\f\r")
		}
		if tag != "" || f.IndexEmpty {
			c.Strings = append(c.Strings, f.NormalizeTag(tag))
		}
	}
}

// NormalizeTag returns a tag as it is indexed.
func (f *Field) NormalizeTag(tag string) string {
	if f.CaseSensitive {
		return tag
	}
	return text.Fold(tag)
}

func (c *Content) takeVectors(p *vector.Params, values []Value, json bool) (err error) {
	if !json && len(values) > 0 {
		c.Blob = values[0].Text
		c.Elements, err = DecodeVector(c.Elements, p, c.Blob)
		return err
	}
	for len(values) > 0 {
		if values[0].Kind == Null {
			values = values[1:]
			continue
		}
		n := 1
		for ; n < len(values) && values[n].Kind == Number; n++ {
			c.Elements = append(c.Elements, vector.Narrow(values[n].Num))
		}
		if values[0].Kind != Array || n-1 != p.Dim {
			return fmt.Errorf("a vector must be an array of %d numbers", p.Dim)
		}
		values = values[n:]
		if len(c.Elements) > DocumentVectorsMax*p.Dim {
			return fmt.Errorf("there are more than %d vectors", DocumentVectorsMax)
		}
	}
	return vector.CheckFinite(c.Elements)
}

// DecodeVector returns the elements of a blob in the memory of buffer.
func DecodeVector(buffer []float32, p *vector.Params, blob string) ([]float32, error) {
	if len(blob) != p.BlobBytes() {
		return buffer[:0], fmt.Errorf("vector blob size (%d) does not match index's expected size (%d)",
			len(blob), p.BlobBytes())
	}
	if cap(buffer) < p.Dim {
		buffer = make([]float32, 0, p.Dim)
	}
	elements := p.Decode(buffer[:0], unsafe.Slice(unsafe.StringData(blob), len(blob)))
	return elements, vector.CheckFinite(elements)
}
