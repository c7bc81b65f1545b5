// Package feedmirror is a consumer of a change feed for tests. It builds a copy of the data from records alone, checks
// all that docs/reference/FEED_RECORDS.md promises of them, and compares the copy with what ordinary commands return.
// It shares no code with the feeds, so a misunderstanding of theirs is not repeated here.
//
//	m := feedmirror.New()
//	for _, entry := range entries { // of XREAD or XRANGE
//		r, err := feedmirror.Parse(entry)
//		...
//		err = m.Apply(r)
//	}
//	err := m.Compare(0, do, now)
//
// A Mirror serves one goroutine at a time.
package feedmirror

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Record is one entry of a feed.
type Record struct {
	// Stream tells the shards apart if one Mirror follows several. Parse leaves it empty.
	Stream string
	ID     string

	Op         string
	DB         int
	Key, Type  string
	Value, Old string
	Expires    int64
	Cause      string
	Left       int
	Epoch      uint64
	Extra      string
	// Prev and Feed are empty below level 13. Prev is also empty in a record that is in no stream.
	Prev, Feed string
}

var fieldNames = []string{"op", "db", "key", "type", "value", "old", "expires", "cause", "left", "epoch", "extra", "prev", "feed"}

// firstFields is how many of those a record has below level 13.
const firstFields = 11

// Parse reads an entry of XREAD or XRANGE, or the reply of FEED GET.
func Parse(entry respclient.Value) (Record, error) {
	if len(entry.Elems) != 2 {
		return Record{}, fmt.Errorf("not an entry of a stream: %.200s", fmt.Sprint(entry))
	}
	var names, f []string
	for pair := range slices.Chunk(entry.Elems[1].Strings(), 2) {
		names, f = append(names, pair[0]), append(f, pair[1:]...)
	}
	r := Record{ID: entry.Elems[0].Str}
	known := slices.Equal(names, fieldNames) || slices.Equal(names, fieldNames[:firstFields])
	if !known || len(f) != len(names) {
		return r, fmt.Errorf("record %s has the fields %q", r.ID, names)
	}
	r.Op, r.Key, r.Type, r.Value, r.Old, r.Cause, r.Extra = f[0], f[2], f[3], f[4], f[5], f[7], f[10]
	if len(f) > firstFields {
		r.Prev = f[11]
		r.Feed = f[12]
	}
	var errs [4]error
	r.DB, errs[0] = strconv.Atoi(f[1])
	r.Expires, errs[1] = strconv.ParseInt(f[6], 10, 64)
	r.Left, errs[2] = strconv.Atoi(f[8])
	r.Epoch, errs[3] = strconv.ParseUint(f[9], 10, 64)
	return r, errors.Join(errs[:]...)
}

func (r Record) String() string {
	return fmt.Sprintf("%s %s db %d %.80q (%s) value %.200q old %.200q expires %d by %s, left %d %.200s",
		r.ID, r.Op, r.DB, r.Key, r.Type, r.Value, r.Old, r.Expires, r.Cause, r.Left, r.Extra)
}

// Follows reports whether the record comes right after an ID in the stream of an identity, as far as it can tell.
func (r Record) Follows(id, identity string) bool {
	if r.Feed == "" {
		return true
	}
	return r.Prev == id && (identity == "" || r.Feed == identity)
}

// Details is the value of a record that is not about one key.
type Details struct {
	Slots string `json:"slots"`
	Shard string `json:"shard"`
	After string `json:"after"`
}

// Details parses the value of a flush, scan-begin, scan-end, slots-out or slots-in.
func (r Record) Details() (Details, error) {
	var d Details
	err := unmarshal(r.Value, &d)
	return d, err
}

// extra is the field of that name.
type extra struct {
	Base64    bool             `json:"base64"`
	OldBase64 bool             `json:"old_base64"`
	Expires   map[string]int64 `json:"expires"`
	Old       string           `json:"old"`
	OldType   string           `json:"old_type"`
}

// unmarshal refuses members that the manual does not name.
func unmarshal(text string, into any) error {
	if !json.Valid([]byte(text)) {
		return fmt.Errorf("not JSON: %.200q", text)
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

// CompareIDs orders the IDs of a stream. The empty one is the first.
func CompareIDs(a, b string) int {
	aMs, aSeq, _ := strings.Cut(a, "-")
	bMs, bSeq, _ := strings.Cut(b, "-")
	return cmp.Or(cmp.Compare(len(aMs), len(bMs)), cmp.Compare(aMs, bMs), cmp.Compare(len(aSeq), len(bSeq)), cmp.Compare(aSeq, bSeq))
}

// slotFilter returns whether a key is in slots such as "0-99,200". The empty text means all.
func slotFilter(slots string) (func(key string) bool, error) {
	if slots == "" {
		return func(string) bool { return true }, nil
	}
	var ranges [][2]int
	for part := range strings.SplitSeq(slots, ",") {
		from, to, _ := strings.Cut(part, "-")
		first, errFirst := strconv.Atoi(from)
		last, errLast := strconv.Atoi(cmp.Or(to, from))
		if err := errors.Join(errFirst, errLast); err != nil {
			return nil, err
		}
		ranges = append(ranges, [2]int{first, last})
	}
	return func(key string) bool {
		slot := slotOf(key)
		return slices.ContainsFunc(ranges, func(r [2]int) bool { return r[0] <= slot && slot <= r[1] })
	}, nil
}

// slotOf is the CRC16 of the key or its hash tag, as the specification of Redis Cluster has it.
func slotOf(key string) int {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, closed := strings.Cut(rest, "}"); closed && tag != "" {
		key = tag
	}
	var crc uint16
	for _, b := range []byte(key) {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ (crc>>15)*0x1021
		}
	}
	return int(crc % 16384)
}
