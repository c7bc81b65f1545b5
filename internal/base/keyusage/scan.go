package keyusage

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/tick"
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
}

// ScanOptions choose the keys that are measured.
type ScanOptions struct {
	Wants func(db int, key string) bool
	// A scan becomes a sample after KeysMax keys of a database, or after TimeMax in all. Zero sets no limit.
	KeysMax int64
	TimeMax time.Duration
	// Progress, if set, gets the number of keys that have been measured.
	Progress func(keys int64)
}

// Scan adds the keys of running servers. SCAN goes by the hashes of the names, so its first pages are a random sample.
func (t *Tree) Scan(ctx context.Context, databases []Database, o ScanOptions) error {
	end := time.Now().Add(o.TimeMax)
	for i, db := range databases {
		s := scan{Database: db, ScanOptions: o, tree: NewTree(t.separators), measuredBefore: t.Measured}
		s.deadline = time.Now().Add(time.Until(end) / time.Duration(len(databases)-i))
		if err := s.run(ctx); err != nil {
			return err
		}
		t.merge(s.tree)
	}
	return nil
}

type scan struct {
	Database
	ScanOptions
	tree           *Tree
	deadline       time.Time
	scanned        int64 // including the keys that are not wanted
	measuredBefore int64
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
		if err := s.measure(names); err != nil || cursor == "0" {
			return err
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
	const callsPerKey, noSuchKey = 3, -2
	names = slices.DeleteFunc(names, func(name string) bool { return !s.Wants(s.Number, name) })
	if len(names) == 0 {
		return nil
	}
	calls := make([][]string, 0, callsPerKey*len(names))
	for _, name := range names {
		calls = append(calls, []string{"PTTL", name}, []string{"TYPE", name}, []string{"MEMORY", "USAGE", name})
	}
	replies, err := s.Server.Pipeline(s.Number, calls)
	if err != nil {
		return err
	}
	for i, name := range names {
		own := replies[callsPerKey*i:][:callsPerKey]
		ttl, typeName, size := own[0], own[1], own[2]
		switch refused := slices.IndexFunc(own, respclient.Value.IsError); {
		case refused >= 0 && deniesKey(own[refused].Str):
			s.tree.Unreadable++
		case refused >= 0:
			return respclient.ReplyError(own[refused].Str)
		case ttl.Int != noSuchKey && typeName.Str != "none" && !size.IsNull():
			s.tree.Add(Key{DB: s.Number, Name: name, Type: typeName.Str, Bytes: size.Int, Expires: ttl.Int >= 0})
		}
	}
	return nil
}

// deniesKey tells an ACL's refusal of one key from that of a command, which would fail for all keys.
func deniesKey(refusal string) bool {
	return strings.HasPrefix(refusal, "NOPERM") && strings.Contains(refusal, "permissions to access")
}
