package feed

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const (
	feedsMax       = 32 // one bit of a feedMask each
	groupsMax      = 256
	nameBytesMax   = 64
	prefixesMax    = 64
	prefixBytesMax = 1024

	wholeDefault    = 4 << 10
	wholeMax        = 1 << 20
	maxBytesDefault = 64 << 20
	maxBytesMin     = 64 << 10
	maxBytesMax     = 16 << 30
	maxAgeMax       = math.MaxInt32
	scanRateDefault = 10_000
	scanRateMax     = 100_000_000

	allDatabases = -1
	// These stand for the number of databases and the cluster's level where those are unknown.
	anyDatabases = math.MaxInt32
	anyLevel     = math.MaxUint32
)

// definition is what FEED CREATE and ALTER say. It is the same in all shards.
type definition struct {
	Name string `json:"name"`
	// Prefixes, DB and NoValues never change, because consumers could not tell. No prefixes mean all keys.
	Prefixes [][]byte `json:"prefixes,omitempty"`
	DB       int      `json:"db"`
	NoValues bool     `json:"no_values,omitempty"`

	Old      bool  `json:"old,omitempty"`
	Refuses  bool  `json:"refuses,omitempty"`
	Whole    int64 `json:"whole"`
	MaxBytes int64 `json:"max_bytes"`
	MaxAge   int64 `json:"max_age_s,omitempty"`
	ScanRate int64 `json:"scan_rate"`
	// ScanRequest identifies the latest FEED SCAN, or is 0. By it the target of a move knows whether the source has
	// scanned the slots for the same request.
	ScanRequest int64 `json:"scan_request,omitempty"`
	// Ordered has the sorted names of the groups with one reader, whether they exist or not. See ordered.go.
	Ordered [][]byte `json:"ordered,omitempty"`
	// Calls gives the values that have no other patch one of commands. See calls.go.
	Calls bool `json:"calls,omitempty"`
	// GroupBytes bounds the memory of the groups. It is 0 for the default. See pending.go.
	GroupBytes int64 `json:"group_bytes,omitempty"`
}

func (d *definition) coversDB(db int) bool { return d.DB == allDatabases || d.DB == db }

func (d *definition) covers(db int, key string) bool {
	if !d.coversDB(db) {
		return false
	}
	for _, prefix := range d.Prefixes {
		if strings.HasPrefix(key, store.UnsafeString(prefix)) {
			return true
		}
	}
	return len(d.Prefixes) == 0
}

// scope returns a fingerprint of the options that never change.
func (d *definition) scope() uint64 {
	text := strconv.AppendBool(strconv.AppendInt(nil, int64(d.DB), 10), d.NoValues)
	for _, prefix := range d.Prefixes {
		text = store.AppendString(text, string(prefix))
	}
	h := fnv.New64a()
	_, _ = h.Write(text) // It never fails.
	return h.Sum64()
}

func newDefinition(name []byte) (definition, error) {
	allowed := func(c byte) bool {
		return 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9' || c == '-' || c == '_' || c == '.'
	}
	if len(name) == 0 || len(name) > nameBytesMax || slices.ContainsFunc(name, func(c byte) bool { return !allowed(c) }) {
		return definition{}, fmt.Errorf("ERR a feed's name is up to %d letters, digits, '-', '_' and '.'", nameBytesMax)
	}
	return definition{
		Name: string(name), DB: allDatabases, Whole: wholeDefault, MaxBytes: maxBytesDefault, ScanRate: scanRateDefault,
	}, nil
}

// options returns the arguments that turn a new definition into this one, except for its ScanRequest.
func (d *definition) options() []string {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	words := []string{
		"WHOLE", number(d.Whole), "MAXBYTES", number(d.MaxBytes), "MAXAGE", number(d.MaxAge), "SCANRATE", number(d.ScanRate),
	}
	if len(d.Prefixes) > 0 {
		words = append(words, "PREFIX", strconv.Itoa(len(d.Prefixes)))
	}
	for _, prefix := range d.Prefixes {
		words = append(words, string(prefix))
	}
	if d.DB != allDatabases {
		words = append(words, "DB", strconv.Itoa(d.DB))
	}
	if d.NoValues {
		words = append(words, "NOVALUES")
	}
	if d.Old {
		words = append(words, "OLD")
	}
	if d.Refuses {
		words = append(words, "ONFULL", "REFUSE")
	}
	if d.Calls {
		words = append(words, "CALLS")
	}
	if d.GroupBytes != 0 {
		words = append(words, "GROUPBYTES", number(d.GroupBytes))
	}
	for _, group := range d.Ordered {
		words = append(words, "ORDERED", string(group))
	}
	return words
}

// optionLevels has the options that came after feeds did. Below its level an option is unknown, as in older builds.
var optionLevels = map[string]uint32{
	"ORDERED": release.LevelFeedPositions, "UNORDERED": release.LevelFeedPositions,
	"CALLS": release.LevelFeedCalls, "NOCALLS": release.LevelFeedCalls, "GROUPBYTES": release.LevelFeedGroupBytes,
}

func errUnknownOption(option string) error {
	return fmt.Errorf("ERR unknown option %s; FEED HELP lists them", unicode15.Quote([]byte(option), 40))
}

// with returns the definition with some options applied.
func (d definition) with(args [][]byte, databases int, level uint32) (_ definition, err error) {
	for len(args) > 0 && err == nil {
		option := unicode15.ToUpper(string(args[0]))
		args = args[1:]
		if level < optionLevels[option] {
			return d, errUnknownOption(option)
		}
		switch option {
		case "ORDERED", "UNORDERED":
			args, err = d.cutOrdered(option, args)
		case "OLD", "NOOLD":
			d.Old = option == "OLD"
		case "CALLS", "NOCALLS":
			d.Calls = option == "CALLS"
		case "NOVALUES":
			d.NoValues = true
		case "PREFIX":
			args, err = d.cutPrefixes(args)
		case "DB", "WHOLE", "MAXBYTES", "GROUPBYTES", "MAXAGE", "SCANRATE", "ONFULL":
			if len(args) == 0 {
				return d, fmt.Errorf("ERR %s needs a value", option)
			}
			err = d.set(option, args[0], databases)
			args = args[1:]
		default:
			err = errUnknownOption(option)
		}
	}
	return d, err
}

func (d *definition) cutPrefixes(args [][]byte) (rest [][]byte, err error) {
	count, ok := int64(0), false
	if len(args) > 0 {
		count, ok = command.ParseInt(args[0])
	}
	if !ok || count < 1 || count >= int64(len(args)) {
		//lint:ignore ST1005 The colon belongs to the example.
		return nil, errors.New("ERR PREFIX needs a count and then that many prefixes, as in PREFIX 1 order:")
	}
	added, tooLong := args[1:1+count], func(prefix []byte) bool { return len(prefix) > prefixBytesMax }
	if len(d.Prefixes)+len(added) > prefixesMax || slices.ContainsFunc(added, tooLong) {
		return nil, fmt.Errorf("ERR a feed has up to %d prefixes of up to %d bytes", prefixesMax, prefixBytesMax)
	}
	d.Prefixes = slices.Clone(d.Prefixes)
	for _, prefix := range added {
		d.Prefixes = append(d.Prefixes, append([]byte{}, prefix...))
	}
	slices.SortStableFunc(d.Prefixes, slices.Compare)
	d.Prefixes = slices.CompactFunc(d.Prefixes, slices.Equal)
	return args[1+count:], nil
}

func (d *definition) set(option string, arg []byte, databases int) (err error) {
	within := func(n int64, ok bool, least, most int64, what string) int64 {
		if !ok || n < least || n > most {
			err = fmt.Errorf("ERR %s must be %s", option, what)
		}
		return n
	}
	n, isInt := command.ParseInt(arg)
	size, isSize := parseSize(arg)
	switch option {
	case "DB":
		d.DB = int(within(n, isInt, 0, int64(databases-1), "the number of a database"))
	case "WHOLE":
		d.Whole = within(size, isSize, 0, wholeMax, "a size from 0 to 1mb")
	case "MAXBYTES":
		d.MaxBytes = within(size, isSize, maxBytesMin, maxBytesMax, "a size from 64kb to 16gb")
	case "GROUPBYTES":
		d.GroupBytes = within(size, isSize, groupBytesMin, maxBytesMax, "a size from 256kb to 16gb")
	case "MAXAGE":
		d.MaxAge = within(n, isInt, 0, maxAgeMax, "a number of seconds, or 0 for no limit")
	case "SCANRATE":
		d.ScanRate = within(n, isInt, 1, scanRateMax, "a number of keys a second, from 1 to 100000000")
	case "ONFULL":
		d.Refuses = command.IsWord(arg, "refuse")
		within(0, d.Refuses || command.IsWord(arg, "drop"), 0, 0, "DROP or REFUSE")
	}
	return err
}

// sizeUnits are those of Redis's settings.
var sizeUnits = map[string]int64{
	"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20, "g": 1e9, "gb": 1 << 30,
}

func parseSize(arg []byte) (bytes int64, ok bool) {
	text := unicode15.ToLower(string(arg))
	digits := strings.TrimRight(text, "kmgb")
	n, ok := command.ParseInt([]byte(digits))
	unit := sizeUnits[text[len(digits):]]
	return n * unit, ok && unit != 0 && n >= 0 && n <= math.MaxInt64/unit
}
