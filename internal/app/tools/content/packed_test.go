package content

import (
	"reflect"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"
)

func TestPackingKeepsEveryField(t *testing.T) {
	sum := xxh3.Uint128{Hi: 1 << 63, Lo: 2}
	values := []Value{
		{},
		{Err: ErrChanged},
		{Type: "hash", ExpireAt: 1 << 60, size: 2, parts: 300, sum: sum, sample: []part{{"", "", 0}, {"f", strings.Repeat("x", 600), 7}}},
		{Type: "hash", fields: fieldDeadlines{count: 1, first: 5, sum: sum}},
		{Type: "string", estimate: byOwnClock},
		{Type: "TSDB-TYPE", bucketSum: sum},
		{Type: "TSDB-TYPE", hidesBucket: true},
	}
	tried := map[int]bool{}
	fields := reflect.TypeFor[Value]().NumField()
	for _, v := range values {
		p := v.Pack()
		if !reflect.DeepEqual(p.Unpack(), v) || !reflect.DeepEqual(p.Brief(), v.WithoutSample()) || p.Exists() != v.Exists() {
			t.Errorf("%#v comes back as %#v", v, p.Unpack())
		}
		for i := range fields {
			if !reflect.ValueOf(v).Field(i).IsZero() {
				tried[i] = true
			}
		}
	}
	if len(tried) != fields {
		t.Errorf("the cases set %d of the %d fields of a Value", len(tried), fields)
	}
}
