package keyusage

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// A page of SCAN begins small and grows while its names are short.
const (
	pageKeysFirst = 8
	pageKeysMax   = 500
	pageBytesMax  = 256 << 10
)

// The limits of a sample.
const (
	SampleKeys = 100_000 // of each database of each shard
	SampleTime = 4 * time.Second
	// SampleKeysMin are scanned however long that takes.
	SampleKeysMin = 1000
)

// Server answers commands in RESP2. An error reply is a reply, not an error.
type Server interface {
	Pipeline(db int, calls [][]string) ([]respclient.Value, error)
}

// Database is one database of a server or a shard.
type Database struct {
	Server Server
	Number int
	// Samples is set for a server whose MEMORY USAGE may look at only some elements of a collection.
	Samples bool
	// CheckScan, if set, gets the number of keys that a complete scan has found, and may reject it.
	CheckScan func(found int64) error
}

// ScanOptions choose the keys that are measured.
type ScanOptions struct {
	Wants func(db int, key string) bool
	// A scan becomes a sample after KeysMax keys of a database, or after TimeMax in all. Zero sets no limit.
	KeysMax int64
	TimeMax time.Duration
	// Progress, if set, gets the number of keys that have been measured.
	Progress func(keys int64)
	// Exact has a Redis look at all elements of a collection, not at five. That takes it as long as to read them.
	Exact bool
	// BeforeEstimate, if set, allows sizes to be estimated from the values of a server that refuses MEMORY USAGE.
	BeforeEstimate func() error
}

// Scan adds the keys of running servers. SCAN goes by the hashes of the names, so its first pages are a random sample.
func (t *Tree) Scan(ctx context.Context, databases []Database, o ScanOptions) error {
	end := time.Now().Add(o.TimeMax)
	for i, db := range databases {
		s := scan{Database: db, ScanOptions: o, tree: NewTree(t.separators), measuredBefore: t.Measured}
		if o.Exact {
			s.method = allElements
		}
		s.deadline = time.Now().Add(time.Until(end) / time.Duration(len(databases)-i))
		if err := s.run(ctx); err != nil {
			return err
		}
		t.merge(s.tree)
		if text := s.describeEstimate(); text != "" && !slices.Contains(t.Estimates, text) {
			t.Estimates = append(t.Estimates, text)
		}
	}
	return nil
}

// method is a way to find the size of a key. Where a server refuses one, the one before it is tried.
type method int

const (
	byLength method = iota - 1
	byServerDefault
	allElements
)

type scan struct {
	Database
	ScanOptions
	tree           *Tree
	deadline       time.Time
	scanned        int64 // including the keys that are not wanted
	measuredBefore int64
	method         method
	sawCollection  bool
}

func (s *scan) describeEstimate() string {
	const fromFive = "The server may have estimated each large collection from five of its elements"
	switch {
	case s.method == byLength:
		return "The server refuses MEMORY USAGE, so sizes are estimated from the lengths of values and a few of their " +
			"elements. A backup or RDB file gives better ones."
	case s.method == allElements || !s.Samples || !s.sawCollection:
		return ""
	case s.Exact:
		return fromFive + ", since it refuses SAMPLES."
	}
	return fromFive + "; --all has it look at all."
}

func (s *scan) run(ctx context.Context) error {
	for cursor, count := "0", pageKeysFirst; !s.hasEnough(); {
		began := time.Now()
		page, err := s.do("SCAN", cursor, "COUNT", strconv.Itoa(count))
		if err != nil {
			return err
		}
		if len(page.Elems) != 2 {
			return respclient.ErrProtocol
		}
		names := page.Elems[1].Strings()
		cursor, count = page.Elems[0].Text(), nextPageSize(count, names)
		s.scanned += int64(len(names))
		if err := s.measure(names); err != nil {
			return err
		}
		if cursor == "0" {
			return s.check()
		}
		if s.Progress != nil {
			s.Progress(s.measuredBefore + s.tree.Measured)
		}
		// The pause grows with the server's delay, so one that is busy gets less to do.
		tick.Sleep(ctx, min(time.Since(began)/3, time.Second))
		if err := context.Cause(ctx); err != nil {
			return err
		}
	}
	total, err := s.do("DBSIZE")
	s.tree.extrapolate(max(1, float64(total.Int)/float64(s.scanned)))
	return err
}

func (s *scan) check() error {
	if s.CheckScan == nil {
		return nil
	}
	return s.CheckScan(s.scanned)
}

func (s *scan) hasEnough() bool {
	hasKeys := s.KeysMax > 0 && s.tree.Measured >= s.KeysMax
	isLate := s.TimeMax > 0 && time.Now().After(s.deadline)
	return s.scanned >= SampleKeysMin && (hasKeys || isLate)
}

func nextPageSize(count int, names []string) int {
	bytes := 1
	for _, name := range names {
		bytes += len(name)
	}
	return max(1, min(4*count, pageKeysMax, count*pageBytesMax/bytes))
}

func (s *scan) do(call ...string) (respclient.Value, error) {
	replies, err := s.Server.Pipeline(s.Number, [][]string{call})
	if err != nil {
		return respclient.Value{}, err
	}
	return respclient.Check(replies[0], nil)
}

func (s *scan) measure(names []string) error {
	names = slices.DeleteFunc(names, func(name string) bool { return !s.Wants(s.Number, name) })
	if len(names) == 0 {
		return nil
	}
	keys, denied, err := s.inspect(names)
	for errors.Is(err, errMethodRefused) {
		s.method--
		if s.method == byLength {
			if err := s.BeforeEstimate(); err != nil {
				return err
			}
		}
		keys, denied, err = s.inspect(names)
	}
	if err != nil {
		return err
	}
	s.tree.Unreadable += denied
	if s.method == byLength {
		return s.estimate(keys)
	}
	for _, k := range keys {
		s.sawCollection = s.sawCollection || k.Type != "string"
		s.tree.Add(k)
	}
	return nil
}

var errMethodRefused = errors.New("the server refuses this form of MEMORY USAGE")

// inspectCalls returns the calls for a key's time to live, its type and, if the server tells that, its size.
func (s *scan) inspectCalls(name string) [][]string {
	calls := [][]string{{"PTTL", name}, {"TYPE", name}}
	switch s.method {
	case allElements:
		return append(calls, []string{"MEMORY", "USAGE", name, "SAMPLES", "0"})
	case byServerDefault:
		return append(calls, []string{"MEMORY", "USAGE", name})
	}
	return calls
}

// inspect returns the keys that still exist, and the number of those that the user may not read.
func (s *scan) inspect(names []string) (keys []Key, denied int64, _ error) {
	const noSuchKey, sizePlace = -2, 2
	var calls [][]string
	for _, name := range names {
		calls = append(calls, s.inspectCalls(name)...)
	}
	replies, err := s.Server.Pipeline(s.Number, calls)
	if err != nil {
		return nil, 0, err
	}
	callsPerKey := len(calls) / len(names)
	hasOtherMethod := s.method == allElements || s.BeforeEstimate != nil
	for i, name := range names {
		var own [sizePlace + 1]respclient.Value
		copy(own[:], replies[callsPerKey*i:][:callsPerKey])
		ttl, typeName, size := own[0], own[1], own[sizePlace]
		switch refused := slices.IndexFunc(own[:], respclient.Value.IsError); {
		case refused >= 0 && deniesKey(own[refused].Str):
			denied++
		case refused == sizePlace && isUnavailable(size) && hasOtherMethod:
			return nil, 0, errMethodRefused
		case refused >= 0:
			return nil, 0, respclient.ReplyError(own[refused].Str)
		case ttl.Int != noSuchKey && typeName.Str != "none" && !size.IsNull():
			keys = append(keys, Key{DB: s.Number, Name: name, Type: typeName.Str, Bytes: size.Int, Expires: ttl.Int >= 0})
		}
	}
	return keys, denied, nil
}

func code(refusal respclient.Value) string {
	word, _, _ := strings.Cut(refusal.Str, " ")
	return word
}

// isUnavailable reports whether a refusal may be that of a call which the server lacks or does not allow. Managed
// services have their own words for that, so only the code counts.
func isUnavailable(refusal respclient.Value) bool {
	return code(refusal) == "ERR" || code(refusal) == "NOPERM"
}

// deniesKey tells an ACL's refusal of one key from that of a command, which would fail for all keys.
func deniesKey(refusal string) bool {
	return strings.HasPrefix(refusal, "NOPERM") && strings.Contains(refusal, "permissions to access")
}
