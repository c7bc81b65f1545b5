package respclient

import (
	"strconv"
	"strings"
)

// Kind is the type of a Value. Except for the RESP2 nulls, it is the first byte on the wire.
type Kind byte

// The kinds.
const (
	Simple    Kind = '+'
	Error     Kind = '-'
	Int       Kind = ':'
	Bulk      Kind = '$'
	Null      Kind = '_' // also the null bulk of RESP2
	NullArray Kind = 'N' // the null array of RESP2
	Array     Kind = '*'
	Map       Kind = '%'
	Set       Kind = '~'
	Push      Kind = '>'
	Double    Kind = ','
	BigNumber Kind = '('
	Bool      Kind = '#'
	Verbatim  Kind = '='
)

// Value is one reply.
type Value struct {
	Kind Kind
	// Str is the text of Simple, Error (with its code, without the minus), Bulk, Double, BigNumber (as printed on the
	// wire) and Verbatim (without its format).
	Str string
	// Int is the number of Int, and 1 or 0 of Bool.
	Int int64
	// Format is the three letters of a Verbatim.
	Format string
	// Elems holds the elements of Array, Set and Push, and the alternating keys and values of Map.
	Elems []Value
}

// IsError reports whether the reply is an error.
func (v Value) IsError() bool { return v.Kind == Error }

// IsNull reports whether the reply is a null of any kind.
func (v Value) IsNull() bool { return v.Kind == Null || v.Kind == NullArray }

// Text returns a scalar reply as text, and "" for nulls and aggregates.
func (v Value) Text() string {
	if v.Kind == Int || v.Kind == Bool {
		return strconv.FormatInt(v.Int, 10)
	}
	return v.Str
}

// Strings returns the text of each element of an aggregate.
func (v Value) Strings() []string {
	out := make([]string, len(v.Elems))
	for i, e := range v.Elems {
		out[i] = e.Text()
	}
	return out
}

// Flat returns the texts of all scalars in a reply, however they are nested. An error has none.
func (v Value) Flat() (texts []string) {
	switch v.Kind {
	case Error:
	case Array, Map, Set:
		for _, e := range v.Elems {
			texts = append(texts, e.Flat()...)
		}
	default:
		texts = []string{v.Text()}
	}
	return texts
}

// Fields converts a reply of alternating names and values.
func (v Value) Fields() map[string]string {
	fields := map[string]string{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		fields[v.Elems[i].Str] = v.Elems[i+1].Text()
	}
	return fields
}

// ParseInfo returns the fields of an INFO reply by name.
func ParseInfo(text string) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

// ReplyError is the text of an error reply.
type ReplyError string

func (e ReplyError) Error() string { return string(e) }

// Check takes the results of Do or Receive, and turns an error reply into a ReplyError.
func Check(v Value, err error) (Value, error) {
	if err == nil && v.IsError() {
		err = ReplyError(v.Str)
	}
	return v, err
}
