package config

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kind says how a setting's value is written and which getter reads it.
type Kind uint8

// The kinds.
const (
	Bool    Kind = iota // yes or no: Config.Bool
	Int                 // decimal: Config.Int, and Config.Duration where Unit is a time
	Memory              // bytes, with k (1000), kb (1024), m, mb, g, gb: Config.Bytes
	Percent             // Memory, or "N%" which Config.Bytes reports as -N
	Octal               // permission bits: Config.Int
	Enum                // one of Setting.Enum, in any case: Config.String; Config.Int is the index
	EnumSet             // some of Setting.Enum, separated by spaces: Config.Words; Config.Int has bit i for Enum[i]
	Text                // Config.String
	Words               // words separated by spaces: Config.Words
	Special             // a grammar of its own: Config.String
)

// Change says whether CONFIG SET may change a setting.
type Change uint8

const (
	// Always marks a setting that its users read every time.
	Always Change = iota
	// WhenHooked marks a setting that is mutable once OnChange has registered a hook. The server must register one,
	// because the manual does not mark such a setting with "restart".
	WhenHooked
	// OnRestart marks a setting that is fixed at startup. CONFIG SET still accepts its current value, because some
	// tools write back everything they have read, and Redis allows that for all mutable settings.
	OnRestart
	// Never marks a setting that is immutable in Redis too.
	Never
)

// Setting is one line of the table. It is read-only.
type Setting struct {
	Name    string
	Aliases []string // mostly old Redis names
	Kind    Kind
	Default string   // as CONFIG GET prints it
	Min     int64    // for Int, Memory, Percent and Octal
	Max     int64    // for Int, Memory, Percent and Octal
	Enum    []string // for Enum and EnumSet, in the order in which Redis lists them
	Unit    string   // "", or what a number counts: "s", "ms", "us", "bytes", "entries"...
	Doc     string   // one line
	Change  Change
	// Sensitive values never appear in logs, errors or warnings.
	Sensitive bool
	// Protected settings can be set at run time only as enable-protected-configs allows.
	Protected bool
	// Hidden settings are found by their name but not by a pattern.
	Hidden bool
	// ClusterWide is set if all nodes of a cluster must have the same value.
	ClusterWide bool
	// NoEffect explains why a setting is accepted only for compatibility. It is empty for settings that have an effect.
	NoEffect string

	expects    string                                          // valid values, if not implied by the kind
	synonyms   map[string]string                               // Enum values of other versions
	unquotable bool                                            // a rejected value may hold a secret
	compare    bool                                            // the leader's value acts on all clients; see Shared
	fixed      bool                                            // see fixedAt
	oneStart   bool                                            // Rewrite never adds it to the file
	bare       bool                                            // the flag alone means yes
	accumulate bool                                            // repeated lines add up
	merge      bool                                            // a new value updates parts of the old
	check      func(*value) error                              // after parsing
	clamp      func(int64) int64                               // clamps a number as Redis does
	special    func(old *value, args []string) (*value, error) // for Special
	lines      func(*value) []string                           // formats a multi-line value
	expand     func(arg string) ([][2]string, error)           // expands a shorthand
}

const (
	maxI32 = math.MaxInt32
	maxU32 = math.MaxUint32
	maxI64 = math.MaxInt64
)

func boolean(name string, on bool, doc string) *Setting {
	return &Setting{Name: name, Kind: Bool, Default: yesNo(on), Doc: doc}
}

func integer(name string, def, lo, hi int64, unit, doc string) *Setting {
	return &Setting{Name: name, Kind: Int, Default: strconv.FormatInt(def, 10), Min: lo, Max: hi, Unit: unit, Doc: doc}
}

func memory(name string, def, lo, hi int64, doc string) *Setting {
	return &Setting{
		Name: name, Kind: Memory, Default: strconv.FormatInt(def, 10), Min: lo, Max: hi, Unit: "bytes", Doc: doc,
	}
}

func enum(name, def, doc string, words ...string) *Setting {
	return &Setting{Name: name, Kind: Enum, Default: def, Enum: words, Doc: doc}
}

func text(name, def, doc string) *Setting {
	return &Setting{Name: name, Kind: Text, Default: def, Doc: doc}
}

func words(name, def, doc string) *Setting {
	return &Setting{Name: name, Kind: Words, Default: def, Doc: doc}
}

func special(name, def, expects, doc string, parse func(*value, []string) (*value, error)) *Setting {
	return &Setting{Name: name, Kind: Special, Default: def, expects: expects, Doc: doc, special: parse}
}

func (s *Setting) alias(names ...string) *Setting { s.Aliases = names; return s }
func (s *Setting) immutable() *Setting            { s.Change = Never; return s }
func (s *Setting) needsRestart() *Setting         { s.Change = OnRestart; return s }
func (s *Setting) hooked() *Setting               { s.Change = WhenHooked; return s }
func (s *Setting) secret() *Setting               { s.Sensitive = true; return s }
func (s *Setting) unquoted() *Setting             { s.unquotable = true; return s }
func (s *Setting) protected() *Setting            { s.Protected = true; return s }
func (s *Setting) hidden() *Setting               { s.Hidden = true; return s }
func (s *Setting) clusterWide() *Setting          { s.ClusterWide = true; return s }
func (s *Setting) compared() *Setting             { s.compare = true; return s }
func (s *Setting) forOneStart() *Setting          { s.oneStart = true; return s }
func (s *Setting) noEffect(why string) *Setting   { s.NoEffect = why; return s }
func (s *Setting) accumulating() *Setting         { s.accumulate = true; return s }

func (s *Setting) writtenAs(lines func(*value) []string) *Setting {
	s.lines = lines
	return s
}

func (s *Setting) synonym(word, means string) *Setting {
	if s.synonyms == nil {
		s.synonyms = map[string]string{}
	}
	s.synonyms[word] = means
	return s
}

func (s *Setting) optionalValue() *Setting { s.bare = true; return s }

func (s *Setting) merging() *Setting { s.merge = true; return s }

func (s *Setting) clamped(fix func(int64) int64) *Setting { s.clamp = fix; return s }

func (s *Setting) shorthand(expand func(string) ([][2]string, error)) *Setting {
	s.expand = expand
	return s
}

func (s *Setting) checked(expects string, check func(*value) error) *Setting {
	s.expects, s.check = expects, check
	return s
}

// multi reports whether the value may have several words.
func (s *Setting) multi() bool { return s.Kind == Words || s.Kind == Special || s.Kind == EnumSet }

// period returns the duration of one unit, or 0 if the unit is not a time.
func (s *Setting) period() time.Duration {
	switch s.Unit {
	case "s":
		return time.Second
	case "ms":
		return time.Millisecond
	case "us":
		return time.Microsecond
	}
	return 0
}

// Expects describes the values that the setting takes, to follow the words "it takes".
func (s *Setting) Expects() string {
	if s.expects != "" {
		return s.expects
	}
	switch s.Kind {
	case Bool:
		return "yes or no"
	case Int:
		return "an integer " + s.bounds()
	case Memory:
		return "a size in bytes (units k, kb, m, mb, g, gb) " + s.bounds()
	case Percent:
		return "a size in bytes (units k, kb, m, mb, g, gb) or a percentage up to 100%"
	case Octal:
		return "an octal number up to " + strconv.FormatInt(s.Max, 8)
	case Enum:
		return "one of " + strings.Join(s.Enum, ", ")
	case EnumSet:
		return "some of " + strings.Join(s.Enum, ", ")
	default:
		return "text of at most " + strconv.Itoa(valueBytesMax) + " bytes"
	}
}

func (s *Setting) bounds() string {
	if s.Max == maxI64 {
		return "of at least " + strconv.FormatInt(s.Min, 10)
	}
	return "from " + strconv.FormatInt(s.Min, 10) + " to " + strconv.FormatInt(s.Max, 10)
}

// ref is a table index with the name or alias that led to it, in lower case.
type ref struct {
	index int
	name  string
}

var (
	table = slices.Concat(networkSettings, tlsSettings, serverSettings, dataSettings, redoubtSettings, httpSettings,
		archiveSettings, siteSettings, compatSettings, redis8Settings)
	byName = indexTable()
	// names has every name and alias in alphabetical order: the order of CONFIG GET *.
	names = slices.SortedFunc(maps.Values(byName), func(a, b ref) int { return strings.Compare(a.name, b.name) })
)

func indexTable() map[string]ref {
	m := make(map[string]ref, 2*len(table))
	for i, s := range table {
		for _, n := range append([]string{s.Name}, s.Aliases...) {
			if _, dup := m[n]; dup {
				panic("config: two settings are named " + n)
			}
			m[n] = ref{i, n}
		}
	}
	return m
}

// Sections groups the settings for the help text and the configuration reference. It is read-only.
var Sections = []struct {
	Title    string
	Settings []*Setting
}{
	{"The cluster", redoubtSettings}, {"Clients and the network", networkSettings}, {"The server", serverSettings},
	{"Data", dataSettings}, {"TLS", tlsSettings}, {"The HTTP port", httpSettings},
	{"The archive", archiveSettings}, {"Sites", siteSettings},
}

// Lookup finds a setting by name or alias, in any case.
func Lookup(name string) (*Setting, bool) {
	r, ok := find(name)
	if !ok {
		return nil, false
	}
	return table[r.index], true
}

func find(name string) (ref, bool) {
	r, ok := byName[strings.ToLower(name)]
	return r, ok
}
