package redisimport

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// emptiedStream returns the data of a stream of Redis 8.6 whose only entry, 1-1, was deleted.
func emptiedStream(pending bool, iids ...string) []byte {
	data, groups := []byte{0, 0, 1, 1, 0, 0, 1, 1, 1}, []byte{0}
	if pending {
		id := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, 1), 1)
		groups = slices.Concat([]byte{1, 1, 'g', 1, 1, 1, 1}, id, make([]byte, 8), []byte{1, 1, 1, 'c'}, make([]byte, 16), []byte{1}, id)
	}
	p := rdb.Producers{Seconds: 100, Messages: 100}
	for _, iid := range iids {
		p.All = append(p.All, rdb.Producer{Name: "p", Messages: []rdb.Message{{IID: iid, ID: rdb.ID{Ms: 1, Seq: 1}}}})
	}
	return p.Append(append(data, groups...))
}

func TestCallsSayWhatAStreamLacks(t *testing.T) {
	const whole, inParts = 1 << 20, 8
	for name, c := range map[string]struct {
		data  []byte
		limit int
		want  string
	}{
		"IDMP":            {emptiedStream(true, "sixteen-letters!"), whole, ""},
		"IDMPAUTO":        {emptiedStream(false, strings.Repeat("\x9c", 16)), whole, lacksDerivedIDs},
		"large":           {emptiedStream(false), inParts, ""},
		"large with IDMP": {emptiedStream(false, "a"), inParts, lacksProducers},
	} {
		var lacks []string
		take := func(c *Call) error {
			if name := string(c.Args[0]); name == "RESTORE" || name == "RENAMENX" {
				lacks = append(lacks, c.Lacks)
			}
			return nil
		}
		o, kind := Options{RestoreBytesMax: c.limit, Temp: TempDefault}, []byte{byte(rdb.StreamProducers)}
		testenv.Must(t, Restore(0, []byte("s"), 0, []byte(rdbtest.Seal(slices.Concat(kind, c.data), 13)), o, take))
		file := (&rdbtest.NewerSample{Magic: "REDIS0013"}).File(slices.Concat(kind, rdbtest.Texts("s"), c.data))
		f, err := OpenFile(bytes.NewReader(file), o, take)
		for more := err == nil; more; {
			more, err = f.Next()
		}
		if err != nil || !slices.Equal(lacks, []string{c.want, c.want}) {
			t.Errorf("%s: %q, %v", name, lacks, err)
		}
	}
}
