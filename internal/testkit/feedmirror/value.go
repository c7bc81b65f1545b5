package feedmirror

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"
)

// The replies of TYPE that are not the types' plain names.
const (
	typeJSON   = "ReJSON-RL"
	typeBloom  = "MBbloom--"
	typeDigest = "TDIS-TYPE"
	typeSeries = "TSDB-TYPE"
)

// value is the value of a key. Only the fields of its kind are set.
type value struct {
	kind    string
	expires int64

	bytes string   // of a string, or a DUMP
	added []string // the items that a Bloom filter has got since bytes
	// estimated is set for a t-digest on which calls were repeated. DUMP merges its centroids, so they differ from then
	// on.
	estimated bool
	members   map[string]string // of a hash, a sorted set or a set
	deadlines map[string]int64
	list      []string
	entries   [][]string // each an ID and its fields
	document  *node
}

func newValue(kind string) *value {
	return &value{kind: kind, members: map[string]string{}, deadlines: map[string]int64{}}
}

// holdsSame compares two values without their deadlines.
func (v *value) holdsSame(w *value) bool {
	return v.kind == w.kind && v.bytes == w.bytes && maps.Equal(v.members, w.members) && slices.Equal(v.list, w.list) &&
		slices.EqualFunc(v.entries, w.entries, slices.Equal) && (v.kind != typeJSON || v.contents() == w.contents())
}

// equals takes nil for an absent key.
func (v *value) equals(w *value) bool {
	return v == w || v != nil && w != nil && v.holdsSame(w) && v.expires == w.expires && maps.Equal(v.deadlines, w.deadlines)
}

func (v *value) contents() string {
	switch v.kind {
	case "hash", "zset", "set":
		return fmt.Sprintf("%s %q", v.kind, v.members)
	case "list":
		return fmt.Sprintf("list %q", v.list)
	case "stream":
		return fmt.Sprintf("stream %q", v.entries)
	case typeSeries:
		return fmt.Sprintf("series %s %q %q", v.bytes, v.list, v.members)
	case typeJSON:
		return "JSON " + v.document.String()
	}
	return v.kind + " " + v.bytes
}

func (v *value) String() string {
	if v == nil {
		return "absent"
	}
	return fmt.Sprint(v.contents(), " expires ", v.expires, " ", v.deadlines)
}

// decoder reads the JSON of one value or patch, and keeps the errors.
type decoder struct {
	base64 bool
	err    error
}

func (d *decoder) fail(err error) { d.err = errors.Join(d.err, err) }

func (d *decoder) parse(text string, into any) {
	if !utf8.ValidString(text) {
		d.fail(errors.New("the JSON is not UTF-8"))
	}
	d.fail(unmarshal(text, into))
}

// tuple parses an array whose elements differ in type.
func (d *decoder) tuple(text json.RawMessage, into ...any) {
	var elements []json.RawMessage
	d.parse(string(text), &elements)
	if len(elements) != len(into) {
		d.fail(fmt.Errorf("%.200s does not have %d elements", text, len(into)))
		return
	}
	for i, element := range elements {
		d.parse(string(element), into[i])
	}
}

func (d *decoder) text(s string) string {
	if !d.base64 {
		return s
	}
	b, err := base64.StdEncoding.DecodeString(s)
	d.fail(err)
	return string(b)
}

func (d *decoder) texts(all []string) []string {
	for i, s := range all {
		all[i] = d.text(s)
	}
	return all
}

// score returns one spelling for all spellings of a number.
func (d *decoder) score(s string) string {
	f, err := strconv.ParseFloat(s, 64)
	d.fail(err)
	return strconv.FormatFloat(f, 'g', -1, 64)
}

// decode reads the value of a put.
func decode(kind, text string, inBase64 bool) (*value, error) {
	v, x := newValue(kind), extra{Base64: inBase64}
	var err error
	switch kind { // A collection is a patch of an empty one.
	case "hash", "zset":
		err = v.patch(`{"set":`+text+"}", x)
	case "set", "stream":
		err = v.patch(`{"add":`+text+"}", x)
	case "list":
		err = v.patch(`{"splices":[[0,0,`+text+"]]}", x)
	case typeSeries:
		err = v.patch(text, x)
	case typeJSON:
		v.document, err = parseDocument(text)
	default:
		v.bytes = text
	}
	return v, err
}

func (v *value) setDeadlines(x extra) error {
	d := decoder{base64: x.Base64}
	for name, at := range x.Expires {
		field := d.text(name)
		if _, ok := v.members[field]; !ok || v.kind != "hash" {
			d.fail(fmt.Errorf("a deadline for the absent field %q", field))
		}
		v.deadlines[field] = at
	}
	return d.err
}

func (v *value) patch(text string, x extra) error {
	d := &decoder{base64: x.Base64}
	switch v.kind {
	case "string":
		v.patchString(d, text)
	case "hash", "zset":
		v.patchMap(d, text)
	case "set":
		v.patchSet(d, text)
	case "list":
		v.patchList(d, text)
	case "stream":
		v.patchStream(d, text)
	case typeJSON:
		d.fail(v.document.patch(text))
	case typeSeries:
		v.patchSeries(d, text)
	case typeBloom:
		var p struct{ Add []string }
		d.parse(text, &p)
		v.added = append(v.added, d.texts(p.Add)...)
	default:
		return fmt.Errorf("a %s has no patch", v.kind)
	}
	return errors.Join(d.err, v.setDeadlines(x))
}

func (v *value) patchString(d *decoder, text string) {
	var p struct {
		Length uint32
		Ranges []json.RawMessage
	}
	d.parse(text, &p)
	b := make([]byte, p.Length)
	copy(b, v.bytes)
	for _, r := range p.Ranges {
		var at uint32
		var s string
		d.tuple(r, &at, &s)
		s = d.text(s)
		if int(at)+len(s) > len(b) {
			d.fail(fmt.Errorf("the range at %d passes the end", at))
			return
		}
		copy(b[at:], s)
	}
	v.bytes = string(b)
}

func (v *value) patchMap(d *decoder, text string) {
	var p struct {
		Set map[string]json.RawMessage
		Del []string
	}
	d.parse(text, &p)
	for name, raw := range p.Set {
		name = d.text(name)
		s := string(raw)
		switch {
		case v.kind == "hash":
			d.parse(s, &s)
			v.members[name] = d.text(s)
		case s == `"inf"` || s == `"-inf"`:
			v.members[name] = d.score(s[1 : len(s)-1])
		default:
			v.members[name] = d.score(s)
		}
		delete(v.deadlines, name)
	}
	v.remove(d.texts(p.Del))
}

func (v *value) remove(names []string) {
	for _, name := range names {
		delete(v.members, name)
		delete(v.deadlines, name)
	}
}

func (v *value) patchSet(d *decoder, text string) {
	var p struct{ Add, Del []string }
	d.parse(text, &p)
	for _, name := range d.texts(p.Add) {
		v.members[name] = ""
	}
	v.remove(d.texts(p.Del))
}

func (v *value) patchList(d *decoder, text string) {
	var p struct{ Splices []json.RawMessage }
	d.parse(text, &p)
	for _, splice := range p.Splices {
		var at, removed uint32
		var inserted []string
		d.tuple(splice, &at, &removed, &inserted)
		end := int(at) + int(removed)
		if end > len(v.list) {
			d.fail(fmt.Errorf("the splice %.200s passes the end of %d elements", splice, len(v.list)))
			return
		}
		v.list = slices.Replace(v.list, int(at), end, d.texts(inserted)...)
	}
}

func (v *value) patchStream(d *decoder, text string) {
	var p struct {
		Add   []json.RawMessage
		Del   []string
		First string
	}
	d.parse(text, &p)
	for _, entry := range p.Add {
		var id string
		var fields []string
		d.tuple(entry, &id, &fields)
		at, has := slices.BinarySearchFunc(v.entries, id, func(e []string, id string) int { return CompareIDs(e[0], id) })
		if !has {
			v.entries = slices.Insert(v.entries, at, nil)
		}
		v.entries[at] = append([]string{id}, d.texts(fields)...)
	}
	v.entries = slices.DeleteFunc(v.entries, func(e []string) bool {
		return CompareIDs(e[0], p.First) < 0 || slices.Contains(p.Del, e[0])
	})
}
