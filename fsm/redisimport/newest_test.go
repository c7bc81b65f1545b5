package redisimport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// built follows the calls of an import. It knows strings, and hashes with their deadlines.
type built struct {
	t         *testing.T
	values    map[string][]string
	deadlines map[string]int64 // by field
	leftOut   []string
	calls     []Call
}

func newBuilt(t *testing.T) *built {
	return &built{t: t, values: map[string][]string{}, deadlines: map[string]int64{}}
}

func (b *built) take(c *Call) error {
	b.calls = append(b.calls, *c)
	var args []string
	for _, arg := range c.Args {
		args = append(args, string(arg))
	}
	switch key := args[1]; args[0] {
	case "RESTORE":
		r, ok := rdb.OpenPayload(c.Args[3]) // Every level of a cluster must accept it.
		if _, err := r.Value(); !ok || err != nil {
			b.t.Fatalf("the payload %.40q: %v", args[3], err)
		}
		v := rdbtest.Read(r)
		b.values[key] = v.Texts
		for i, at := range v.Deadlines {
			b.deadlines[v.Texts[2*i]] = at
		}
	case "SETRANGE":
		var at int
		_, _ = fmt.Sscan(args[2], &at)
		old := strings.Join(b.values[key], "")
		b.values[key] = []string{old + strings.Repeat("\x00", at-len(old)) + args[3]}
	case "HPEXPIREAT":
		var at int64
		_, _ = fmt.Sscan(args[2], &at)
		b.deadlines[args[5]] = at
	case "RENAMENX":
		b.values[args[2]] = b.values[key]
		delete(b.values, key)
	case "DEL":
		delete(b.values, key)
	default:
		b.values[key] = append(b.values[key], args[2:]...)
	}
	return nil
}

func (b *built) read(file []byte, restoreBytesMax int, skips bool) error {
	o := Options{RestoreBytesMax: restoreBytesMax, Temp: TempDefault}
	if skips {
		o.OnUnsupported = func(_ int, key []byte, what string) { b.leftOut = append(b.leftOut, string(key)+": "+what) }
	}
	f, err := OpenFile(bytes.NewReader(file), o, b.take)
	for more := err == nil; more; {
		more, err = f.Next()
	}
	return err
}

// checkFile imports the key "k" of a file with the given records, whole and in parts.
func checkFile(t *testing.T, magic string, records []byte, want []string, lacking string, then func(*built)) {
	file := (&rdbtest.NewerSample{Magic: magic}).File(records, []byte{0}, rdbtest.Texts("next", "1"))
	for _, bytesMax := range []int{RestoreBytesDefault, 3} {
		if err := newBuilt(t).read(file, bytesMax, false); (lacking != "") != errors.Is(err, rdb.ErrUnsupported) {
			t.Errorf("without skipping: %v", err)
		}
		b := newBuilt(t)
		testenv.Must(t, b.read(file, bytesMax, true))
		if !slices.Equal(b.values["k"], want) || len(b.values) != 1+min(len(want), 1) || b.values["next"] == nil {
			t.Errorf("limit %d: %.40q", bytesMax, b.values)
		}
		if got := strings.Join(b.leftOut, ""); (got == "") != (lacking == "") || !strings.Contains(got, lacking) {
			t.Errorf("left out: %q, want %q", got, lacking)
		}
		if then != nil {
			then(b)
		}
	}
}

func TestNewestValues(t *testing.T) {
	for _, v := range rdbtest.NewestValues() {
		t.Run(v.Name, func(t *testing.T) {
			if records := v.Record("k"); v.Only != "payload" {
				if v.Version == 17 {
					records = append(rdbtest.TemplateRecord(), records...)
				}
				checkFile(t, v.Magic, records, v.Texts, v.Lacking, nil)
			}
			if v.Only == "file" {
				return
			}
			if got := Unsupported([]byte(v.Payload())); got != v.Lacking {
				t.Errorf("unsupported: %q", got)
			}
			for _, bytesMax := range []int{RestoreBytesDefault, 3} {
				b := newBuilt(t)
				err := Restore(0, []byte("k"), 0, []byte(v.Payload()), Options{RestoreBytesMax: bytesMax, Temp: "t"}, b.take)
				if (v.Lacking != "") != errors.Is(err, rdb.ErrUnsupported) || !slices.Equal(b.values["k"], v.Texts) {
					t.Errorf("a payload: %.40q, %v", b.values, err)
				}
			}
		})
	}
}

func TestProtectedKey(t *testing.T) {
	checkFile(t, "REDIS0017", append([]byte{0xF1, 0}, rdbtest.Texts("k", "value")...), []string{"value"}, "", func(b *built) {
		if n := len(slices.DeleteFunc(b.calls, func(c Call) bool { return !c.Protected })); n != 1 {
			t.Errorf("%d calls are marked", n)
		}
	})
}

func TestZerosOfABitmapAreNotSent(t *testing.T) {
	const size = 8 << 20
	record := slices.Concat([]byte{byte(rdb.Bitmap)}, rdbtest.Texts("k"), rdbtest.Bitmap(size, 12346, 0, 0, 0))
	checkFile(t, "REDIS0017", record, []string{strings.Repeat("\x00", size)}, "", func(b *built) {
		if len(b.calls) > 8 {
			t.Errorf("%d calls", len(b.calls))
		}
	})
}

func TestFarExpiryOfValkey(t *testing.T) {
	hash := func(at uint64) []byte {
		return slices.Concat([]byte{22}, rdbtest.Texts("k"), []byte{1}, rdbtest.Texts("f", "v"), binary.LittleEndian.AppendUint64(nil, at))
	}
	checkFile(t, "VALKEY080", hash(1<<46-1), []string{"f", "v"}, "", nil)
	checkFile(t, "VALKEY080", hash(1<<46), nil, "expires after the year 4199", nil)
}

func TestExpiriesOfKeyDB(t *testing.T) {
	expiring := func(t rdb.Type, at string, value ...[]byte) []byte {
		return slices.Concat([]byte{byte(t)}, rdbtest.Texts("k"), slices.Concat(value...),
			[]byte{0xFA}, rdbtest.Texts("keydb-subexpire-key", "f"), []byte{0xFA}, rdbtest.Texts("keydb-subexpire-when", at))
	}
	const magic = "REDIS0009"
	fields := []string{"e", "u", "f", "v"}
	checkFile(t, magic, expiring(rdb.Hash, "5000", []byte{2}, rdbtest.Texts(fields...)), fields, "", func(b *built) {
		if b.deadlines["f"] != 5000 || b.deadlines["e"] != 0 {
			t.Errorf("deadlines %v", b.deadlines)
		}
	})
	checkFile(t, magic, expiring(rdb.Hash, "253402300799000", []byte{2}, rdbtest.Texts(fields...)), nil, "4199", nil)
	checkFile(t, magic, expiring(rdb.Set, "5000", []byte{2}, rdbtest.Texts("e", "f")), nil, "a set with expiring", nil)
	checkFile(t, magic, expiring(rdb.Zset, "5000", []byte{1}, rdbtest.Texts("f"), make([]byte, 8)), nil, "a sorted set", nil)
}

func TestCommandsOfRedis812(t *testing.T) {
	values := rdbtest.NewestValues()
	hash := values[slices.IndexFunc(values, func(v rdbtest.NewestSample) bool { return v.Only == "payload" })]
	unsummed := hash.Payload()[:len(hash.Payload())-8] + strings.Repeat("\x00", 8)
	var src []byte
	for _, call := range []string{"BLESS SET k NO-EVICT", "BITCONVERT k", "BITROAROP OR a b"} {
		src = respclient.AppendCommand(src, strings.Fields(call)...)
	}
	c := NewCommandReader(bytes.NewReader(respclient.AppendCommand(src, "RESTORE", "k", "0", unsummed)), 0, 1000)
	for _, want := range []string{"APPEND k ", "BITOP OR a b"} {
		if args, err := c.Next(); string(bytes.Join(args, []byte(" "))) != want {
			t.Errorf("%q, %v, want %q", args, err, want)
		}
	}
	args, err := c.Next()
	b := newBuilt(t)
	testenv.Must(t, errors.Join(err, b.take(&Call{Args: args})))
	if !slices.Equal(b.values["k"], hash.Texts) {
		t.Errorf("HIMPORT gives %q", b.values)
	}
	for _, name := range []string{"SADDEX", "SPEXPIREAT", "PHSET", "PEXPIREMEMBERAT"} {
		if !IsUnsupported([][]byte{[]byte(name), []byte("k")}) {
			t.Errorf("%s cannot be skipped", name)
		}
	}
}
