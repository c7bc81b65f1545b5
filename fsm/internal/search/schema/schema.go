// Package schema parses the definition of an index, and extracts from a document what that definition indexes.
//
// Definitions are stored as the arguments of FT.CREATE, and FT.DROPINDEX DD deletes what Extract accepts. Both are
// therefore functions of the log: to accept more or less, wait for a new cluster level.
package schema

import (
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/expr"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// The limits of a definition.
const (
	DefinitionBytesMax = 256 << 10
	FieldsMax          = 1024
	TextFieldsMax      = 128
	PrefixesMax        = 1024
	StopWordsMax       = 1024
	DimMax             = 32768
	MMax               = 256
	EFConstructionMax  = 4096
	EFRuntimeMax       = 1_000_000
)

// Type is the type of a field.
type Type uint8

// The types, in the order of TypeNames.
const (
	Text Type = iota
	Tag
	Numeric
	Geo
	Vector
)

// TypeNames are the names in FT.CREATE.
var TypeNames = []string{"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR"}

// Path names a field of a hash, or values in a JSON document.
type Path struct {
	Text string
	// Compiled is what the Compiler made of a JSON path.
	Compiled any
}

// Compiler parses a JSON path.
type Compiler func(path string) (compiled any, err error)

// Field is one attribute of an index.
type Field struct {
	Name string
	Path Path
	Type Type
	// Place is the field's position among all fields, and TextPlace that among the TEXT fields.
	Place, TextPlace int

	Sortable, Unnormalized, NoIndex, IndexMissing, IndexEmpty bool
	NoStem, CaseSensitive, SuffixTrie                         bool

	Weight    float64
	Separator string // one byte, or none
	Vector    vector.Params
	Vamana    *Vamana // nil unless the algorithm is SVS-VAMANA
}

// FoldsForSorting reports whether the field is sorted and grouped in lower case.
func (f *Field) FoldsForSorting() bool { return f.Sortable && !f.Unnormalized && f.Type <= Tag }

// Definition is an immutable description of an index.
type Definition struct {
	JSON     bool
	Prefixes []string // at least one
	Filter   string
	// Score is the score of documents that have none at ScoreField.
	Score      float64
	ScoreField *Path
	// Language is that of documents that name no known one at LanguageField, and of queries that name none.
	Language      text.Language
	LanguageField *Path
	// Level is the lowest cluster level that accepts the definition, or 0 if every level with search does.
	Level uint32
	// Hints are options with which Redis saves memory by giving up features. Here they only show in FT.INFO.
	Hints           []string
	StopWords       []string // nil for the default ones
	SkipInitialScan bool
	Fields          []*Field
	TextFields      []*Field

	byName       map[string]*Field
	stopWords    map[string]bool
	compile      Compiler
	levelMax     uint32
	filter       expr.Expr
	filterFields []*Field // nil stands for the key
	bytes        int
	splits       int // is at least how often the filter calls split
}

// Bytes estimates the memory of the definition.
func (d *Definition) Bytes() int { return d.bytes }

// measure sets bytes. size is the length of the arguments, of which there are count.
func (d *Definition) measure(size, count int) {
	const argBytes, fieldBytes, wordBytes = 24, 220, 48
	d.bytes = size + argBytes*count + fieldBytes*len(d.Fields) + wordBytes*len(d.stopWords) + compiledBytes(d.Filter)
	if d.JSON {
		for path := range d.Paths {
			d.bytes += compiledBytes(path.Text)
		}
	}
}

// compiledBytes estimates the memory of a parsed path or expression, in which each sign stands for one node at most.
func compiledBytes(source string) (bytes int) {
	const nodeBytes = 140
	for _, c := range []byte(source) {
		if strings.IndexByte(".[,(@!=<>&|+-*/%", c) >= 0 {
			bytes += nodeBytes
		}
	}
	return bytes
}

// Field returns the field with a name, or nil.
func (d *Definition) Field(name string) *Field { return d.byName[name] }

// IsStopWord takes a word in lower case.
func (d *Definition) IsStopWord(word string) bool { return d.stopWords[word] }

// HasPrefixOf reports whether a key begins with one of the prefixes.
func (d *Definition) HasPrefixOf(key string) bool {
	return slices.ContainsFunc(d.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Resolve returns the field with a name, or else an unindexed one that has the name as its path. It returns nil if a
// JSON document cannot have that. It panics with a cmdargs.Error at a malformed path.
func (d *Definition) Resolve(name string) *Field {
	if f := d.byName[name]; f != nil || d.JSON && !strings.HasPrefix(name, "$") {
		return f
	}
	return &Field{Name: name, Path: d.path(name), NoIndex: true}
}

func (d *Definition) path(s string) Path {
	if !d.JSON {
		return Path{Text: s}
	}
	compiled, err := d.compile(s)
	if err != nil {
		panic(cmdargs.Errorf("Invalid JSONPath '%.100s': %v", s, err))
	}
	return Path{s, compiled}
}

// needs notes that an option exists from a cluster level on. Below it, the option is refused as older builds do.
func (d *Definition) needs(level uint32, option string) {
	if d.levelMax < level {
		panic(cmdargs.Unsupported(option))
	}
	d.Level = max(d.Level, level)
}

// Parse parses the arguments of FT.CREATE that follow the name of the index, for a cluster at a level.
func Parse(args []string, compile Compiler, level uint32) (d *Definition, err error) {
	defer cmdargs.Catch(&err)
	size := 0
	for _, arg := range args {
		size += len(arg) + 1
	}
	if size > DefinitionBytesMax {
		return nil, cmdargs.Errorf("ERR the definition of an index is limited to %d bytes", DefinitionBytesMax)
	}
	d = &Definition{Score: 1, compile: compile, byName: map[string]*Field{}, stopWords: map[string]bool{}}
	d.levelMax = level
	r := cmdargs.Reader(args)
	d.parseOptions(&r)
	if !r.More() {
		return nil, cmdargs.Error("Fields arguments are missing")
	}
	for r.More() {
		d.add(d.parseField(&r))
	}
	if d.Filter != "" {
		d.filter = expr.Parse(d.Filter, expr.Scope{
			Column: d.filterColumn, Index: true, Former: level < release.LevelSearchFilters,
		})
		d.splits = strings.Count(unicode15.ToLower(d.Filter), "split")
	}
	d.measure(size, len(args))
	return d, nil
}

func (d *Definition) parseOptions(r *cmdargs.Reader) {
	stopWords := text.DefaultStopWords
	for !r.Take("SCHEMA") {
		if !r.More() {
			panic(cmdargs.Error("No schema found"))
		}
		switch word := r.Next(""); unicode15.ToUpper(word) {
		case "ON":
			d.JSON = oneOf(r, "ON", []string{"HASH", "JSON"}) == 1
		case "PREFIX":
			d.Prefixes = r.List("PREFIX", PrefixesMax)
		case "FILTER":
			d.Filter = r.Next("FILTER")
		case "LANGUAGE":
			name := r.Next("LANGUAGE")
			d.Language = ParseLanguage(name)
			if d.Language != text.English {
				d.needs(release.LevelSearchFeatures, "LANGUAGE "+name)
			}
		case "LANGUAGE_FIELD":
			d.needs(release.LevelSearchFeatures, "LANGUAGE_FIELD")
			d.LanguageField = &Path{Text: r.Next("LANGUAGE_FIELD")}
		case "SCORE":
			d.Score = r.Float("SCORE", 0, 1)
		case "SCORE_FIELD":
			d.ScoreField = &Path{Text: r.Next("SCORE_FIELD")}
		case "STOPWORDS":
			d.StopWords = append([]string{}, r.List("STOPWORDS", StopWordsMax)...)
			stopWords = d.StopWords
		case "SKIPINITIALSCAN":
			d.SkipInitialScan = true
		case "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS", "MAXTEXTFIELDS":
			d.Hints = append(d.Hints, unicode15.ToUpper(word))
		case "TEMPORARY", "PAYLOAD_FIELD", "INDEXALL", "ASYNC":
			panic(cmdargs.Unsupported(unicode15.ToUpper(word)))
		default:
			panic(cmdargs.Errorf("Unknown argument `%.100s`", word))
		}
	}
	for _, word := range stopWords {
		d.stopWords[text.Fold(word)] = true
	}
	if len(d.Prefixes) == 0 {
		d.Prefixes = []string{""}
	}
	for _, p := range []*Path{d.ScoreField, d.LanguageField} {
		if p != nil {
			*p = d.path(p.Text)
		}
	}
}

// ParseLanguage panics with a cmdargs.Error unless there is a stemmer for a language.
func ParseLanguage(name string) text.Language {
	language, found := text.LanguageNamed(name)
	if !found {
		panic(cmdargs.Unsupported("LANGUAGE " + name))
	}
	return language
}

func oneOf(r *cmdargs.Reader, option string, names []string) int {
	i := slices.Index(names, r.Keyword(option))
	if i < 0 {
		panic(cmdargs.Bad(option, "expected one of "+strings.Join(names, ", ")))
	}
	return i
}

func (d *Definition) add(f *Field) {
	switch {
	case d.byName[f.Name] != nil:
		panic(cmdargs.Errorf("Duplicate field in schema - %.100s", f.Name))
	case len(d.Fields) == FieldsMax:
		panic(cmdargs.Errorf("Schema is limited to %d fields", FieldsMax))
	case f.Type == Text && len(d.TextFields) == TextFieldsMax:
		panic(cmdargs.Errorf("Schema is limited to %d TEXT fields", TextFieldsMax))
	case f.Type == Text:
		f.TextPlace, d.TextFields = len(d.TextFields), append(d.TextFields, f)
	}
	f.Place, d.Fields, d.byName[f.Name] = len(d.Fields), append(d.Fields, f), f
}

func (d *Definition) parseField(r *cmdargs.Reader) *Field {
	f := &Field{Name: r.Next(""), Weight: 1}
	f.Path = d.path(f.Name)
	if r.Take("AS") {
		f.Name = r.Next("AS")
	}
	if !r.More() {
		panic(cmdargs.Errorf("Field `%.100s` does not have a type", f.Name))
	}
	switch name := r.Keyword(""); {
	case name == "GEOSHAPE":
		panic(cmdargs.Unsupported(name))
	case !slices.Contains(TypeNames, name):
		panic(cmdargs.Errorf("Invalid field type for field `%.100s`", f.Name))
	default:
		f.Type = Type(slices.Index(TypeNames, name))
	}
	if f.Type == Vector {
		f.Vector, f.Vamana = d.parseVector(r)
	} else if f.Type == Tag && !d.JSON {
		f.Separator = ","
	}
	for f.takeOption(r) {
	}
	f.Unnormalized = f.Sortable && (f.Unnormalized || f.Type == Numeric || f.CaseSensitive || d.JSON)
	if f.NoIndex && f.IndexMissing {
		panic(cmdargs.Errorf("Field `%.100s` cannot be defined with both `NOINDEX` and `INDEXMISSING`", f.Name))
	}
	return f
}

// weightMax keeps scores finite.
const weightMax = 1e9

func (f *Field) takeOption(r *cmdargs.Reader) bool {
	switch {
	case r.Take("INDEXMISSING"):
		f.IndexMissing = true
	case f.Type == Vector:
		return false
	case r.Take("SORTABLE"):
		f.Sortable = true
	case f.Sortable && r.Take("UNF"):
		f.Unnormalized = true
	case r.Take("NOINDEX"):
		f.NoIndex = true
	case f.Type <= Tag && r.Take("INDEXEMPTY"):
		f.IndexEmpty = true
	case f.Type <= Tag && r.Take("WITHSUFFIXTRIE"):
		f.SuffixTrie = true
	case f.Type == Text && r.Take("NOSTEM"):
		f.NoStem = true
	case f.Type == Text && r.Take("WEIGHT"):
		f.Weight = r.Float("WEIGHT", 0, weightMax)
	case f.Type == Text && r.Take("PHONETIC"):
		panic(cmdargs.Unsupported("PHONETIC"))
	case f.Type == Tag && r.Take("CASESENSITIVE"):
		f.CaseSensitive = true
	case f.Type == Tag && r.Take("SEPARATOR"):
		if f.Separator = r.Next("SEPARATOR"); len(f.Separator) != 1 {
			panic(cmdargs.Errorf("Tag separator must be a single character. Got `%.100s`", f.Separator))
		}
	default:
		return false
	}
	return true
}

func (d *Definition) parseVector(r *cmdargs.Reader) (p vector.Params, vamana *Vamana) {
	p = vector.Params{M: 16, EFConstruction: 200, Epsilon: 0.01}
	if r.Take("SVS-VAMANA") {
		d.needs(release.LevelSearchFeatures, "SVS-VAMANA")
		vamana = &Vamana{GraphMaxDegree: vamanaDegree, ConstructionWindowSize: vamanaWindow}
	} else {
		p.HNSW = oneOf(r, "vector similarity algorithm", []string{"FLAT", "HNSW"}) == 1
	}
	missing := []string{"TYPE", "DIM", "DISTANCE_METRIC"}
	for list := r.List("vector similarity number of parameters", 64); list.More(); {
		name := list.Keyword("")
		missing = slices.DeleteFunc(missing, func(s string) bool { return s == name })
		switch of := "vector similarity " + name; {
		case name == "TYPE":
			p.Type = vector.Type(oneOf(&list, of, vector.TypeNames))
		case name == "DIM":
			p.Dim = list.Int(of, 1, DimMax)
		case name == "DISTANCE_METRIC":
			p.Metric = vector.Metric(oneOf(&list, of, vector.MetricNames))
		case name == "INITIAL_CAP", name == "BLOCK_SIZE": // Memory is allocated as it is needed.
			list.Int(of, 0, math.MaxInt)
		case p.HNSW && name == "M":
			p.M = list.Int(of, 2, MMax)
		case p.HNSW && name == "EF_CONSTRUCTION":
			p.EFConstruction = list.Int(of, 1, EFConstructionMax)
		case p.HNSW && name == "EF_RUNTIME":
			p.EFRuntime = list.Int(of, 1, EFRuntimeMax)
		case p.HNSW && name == "EPSILON":
			p.Epsilon = list.Float(of, 0, math.MaxFloat32)
		case vamana != nil && vamana.take(&p, name, &list):
		default:
			panic(cmdargs.Bad(of, "Unknown argument"))
		}
	}
	if len(missing) > 0 {
		panic(cmdargs.Errorf("Missing mandatory parameter: cannot create a vector index without %s", missing[0]))
	}
	if vamana != nil {
		vamana.finish(&p)
	}
	return p, vamana
}

func (d *Definition) filterColumn(name string) int {
	var f *Field
	if name != "__key" {
		if f = d.Resolve(name); f == nil {
			panic(cmdargs.Errorf("Property `%.100s` not loaded nor in schema", name))
		}
	}
	d.filterFields = append(d.filterFields, f)
	return len(d.filterFields) - 1
}

// Paths yields everything that Extract reads of a document.
func (d *Definition) Paths(yield func(Path) bool) {
	for _, fields := range [][]*Field{d.Fields, d.filterFields} {
		for _, f := range fields {
			if f != nil && !yield(f.Path) {
				return
			}
		}
	}
	for _, p := range []*Path{d.ScoreField, d.LanguageField} {
		if p != nil && !yield(*p) {
			return
		}
	}
}
