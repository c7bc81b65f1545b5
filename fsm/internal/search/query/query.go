// Package query parses the query language of FT.SEARCH and FT.AGGREGATE into a tree.
package query

import (
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/geohash"
)

// The limits of a query.
const (
	BytesMax = 1 << 20
	DepthMax = 256
	// ParamBytesMax counts a parameter each time that it is used, because its value may be copied each time.
	ParamBytesMax = 16 << 20
	// TermsMax counts words, tags and other conditions.
	TermsMax = 1 << 16
	// PatternBytesMax bounds a wildcard or a fuzzy word.
	PatternBytesMax = 256
	KMax            = 1_000_000
)

// Op is the kind of a Node.
type Op uint8

// The operations, with the fields of Node that each uses.
const (
	None     Op = iota
	All         // every document
	And         // Children, Slop, InOrder
	Or          // Children
	Not         // Children[0]
	Optional    // Children[0], which adds to the score and excludes nothing
	Word        // Patterns, In, Stem, Language, Since; only synonyms have several patterns
	Tags        // Field, Patterns
	Range       // Field, Min, Max
	Radius      // Field, Area
	Missing     // Field
	Similar     // Field, Vector
)

// Node is a condition on documents.
type Node struct {
	Op       Op
	Children []*Node
	// Weight multiplies the score.
	Weight float64
	// Slop is how many other words may stand between those of the children, or -1 for any number.
	Slop    int
	InOrder bool

	Patterns []Pattern
	In       FieldSet
	Stem     bool
	// Language is the one in which the word is stemmed.
	Language text.Language
	// Since leaves out the documents whose version is not above it, unless it is 0.
	Since    uint64
	Field    *schema.Field
	Min, Max float64 // both are included
	Area     *geohash.Area
	Vector   *Vector

	// scoped marks the operand of "@field:".
	scoped bool
}

// Vector asks for the K nearest documents, or for those within a Radius.
type Vector struct {
	Field   *schema.Field
	Point   *vector.Vector
	K, EF   int
	Radius  float64
	Epsilon float64
	Exact   bool
	// As is the property that has the distance, or "".
	As string
}

// Query is a parsed query.
type Query struct {
	Root *Node
	// KNN, if not nil, keeps only the nearest documents of Root.
	KNN *Vector
	// Vectors are KNN and the ranges.
	Vectors []*Vector
}

// Restrict adds a condition.
func (q *Query) Restrict(n *Node) { q.Root = join(And, []*Node{q.Root, n}) }

// FieldSet is a set of TEXT fields, by their TextPlace.
type FieldSet [schema.TextFieldsMax / 64]uint64

// AllFields has every field.
var AllFields = FieldSet{math.MaxUint64, math.MaxUint64}

// Add adds a field.
func (s *FieldSet) Add(place int) { s[place/64] |= 1 << (place % 64) }

// Has reports whether a field is in the set.
func (s FieldSet) Has(place int) bool { return s[place/64]&(1<<(place%64)) != 0 }

// And returns the intersection.
func (s FieldSet) And(o FieldSet) FieldSet { return FieldSet{s[0] & o[0], s[1] & o[1]} }

// Shape is the way in which a Pattern matches.
type Shape uint8

// The shapes. The text of a Wildcard is a pattern of matchWildcard.
const (
	Exact Shape = iota
	Prefix
	Suffix
	Infix
	Wildcard
	Fuzzy
)

// Pattern matches words or tags.
type Pattern struct {
	Shape Shape
	Text  string
	Edits int // of a Fuzzy one
}

// Lead returns what every match begins with.
func (p Pattern) Lead() string {
	switch p.Shape {
	case Exact, Prefix:
		return p.Text
	case Wildcard:
		return p.Text[:strings.IndexAny(p.Text+"*", `*?\`)]
	}
	return ""
}

// Matcher returns the test for a term.
func (p Pattern) Matcher() func(term string) bool {
	switch p.Shape {
	case Prefix:
		return func(term string) bool { return strings.HasPrefix(term, p.Text) }
	case Suffix:
		return func(term string) bool { return strings.HasSuffix(term, p.Text) }
	case Infix:
		return func(term string) bool { return strings.Contains(term, p.Text) }
	case Wildcard:
		return func(term string) bool { return matchWildcard(p.Text, term) }
	case Fuzzy:
		runes := []rune(p.Text)
		return func(term string) bool { return text.Near(runes, term, p.Edits) }
	}
	return func(term string) bool { return term == p.Text }
}

// Options are the arguments of a command that change the meaning of its query.
type Options struct {
	Dialect int
	// Params are names and values in turns.
	Params                []string
	Verbatim, NoStopWords bool
	Language              text.Language
	// In are the fields in which words are looked for.
	In      FieldSet
	Slop    int // see Node
	InOrder bool
}

func leaf(op Op) *Node { return &Node{Op: op, Weight: 1, Slop: -1} }

// join combines conditions. A nil one, such as a stop word, says nothing and is left out.
func join(op Op, all []*Node) *Node {
	children := all[:0]
	for _, n := range all {
		if n != nil {
			children = append(children, n)
		}
	}
	switch len(children) {
	case 0:
		return nil
	case 1:
		return children[0]
	}
	n := leaf(op)
	n.Children = children
	return n
}

// intersect is join for And. As in Redis, the first or else the second operand gives up its parentheses, so that SLOP
// counts the words of "(a b) c" alike.
func intersect(all []*Node) *Node {
	n := join(And, all)
	if n == nil || slices.Contains(all, n) {
		return n
	}
	for i, c := range n.Children[:2] {
		if c.Op == And && !c.scoped && c.Weight == 1 && c.Slop < 0 && !c.InOrder {
			n.Children = slices.Concat(n.Children[:i], c.Children, n.Children[i+1:])
			break
		}
	}
	return n
}

// inherit gives the SLOP and INORDER of the command to every intersection that has none of its own.
func (n *Node) inherit(slop int, inOrder bool) {
	if n.Op == And {
		n.InOrder = n.InOrder || inOrder
		if n.Slop < 0 {
			n.Slop = slop
		}
	}
	for _, child := range n.Children {
		child.inherit(slop, inOrder)
	}
}

func wrap(op Op, child *Node) *Node {
	if child == nil {
		return nil
	}
	n := leaf(op)
	n.Children = []*Node{child}
	return n
}

// NewRange returns the condition that a field has a number between two bounds, each of which a leading "(" excludes.
// It panics with a cmdargs.Error.
func NewRange(f *schema.Field, lower, upper string) *Node {
	from, fromOpen := strings.CutPrefix(lower, "(")
	to, toOpen := strings.CutPrefix(upper, "(")
	least, isLeast := cmdargs.ParseFloat(from)
	most, isMost := cmdargs.ParseFloat(to)
	switch {
	case !isLeast:
		panic(cmdargs.Errorf("Bad lower range: %.100s", lower))
	case !isMost:
		panic(cmdargs.Errorf("Bad upper range: %.100s", upper))
	}
	return between(f, least, most, fromOpen, toOpen)
}

func between(f *schema.Field, least, most float64, fromOpen, toOpen bool) *Node {
	if f == nil || fromOpen && math.IsInf(least, 1) || toOpen && math.IsInf(most, -1) {
		return leaf(None)
	}
	n := leaf(Range)
	n.Field, n.Min, n.Max = f, least, most
	if fromOpen {
		n.Min = math.Nextafter(least, math.Inf(1))
	}
	if toOpen {
		n.Max = math.Nextafter(most, math.Inf(-1))
	}
	return n
}

var metersPerUnit = map[string]float64{"m": 1, "km": 1000, "mi": 1609.34, "ft": 0.3048}

// NewRadius returns the condition that a field has a point within a circle. It panics with a cmdargs.Error.
func NewRadius(f *schema.Field, lon, lat, radius float64, unit string) *Node {
	center, meters := geohash.Point{Lon: lon, Lat: lat}, metersPerUnit[unicode15.ToLower(unit)]
	switch {
	case meters == 0:
		panic(cmdargs.Error("Invalid GeoFilter unit"))
	case !center.Valid():
		panic(cmdargs.Error("Invalid GeoFilter lat/lon"))
	case radius <= 0:
		panic(cmdargs.Error("Invalid GeoFilter radius"))
	case f == nil:
		return leaf(None)
	}
	const aroundTheEarth = 5e7
	n := leaf(Radius)
	n.Field, n.Area = f, &geohash.Area{Center: center, Radius: min(radius*meters, aroundTheEarth)}
	return n
}
