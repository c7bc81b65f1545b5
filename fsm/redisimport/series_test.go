package redisimport

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestSeriesOfANewerRedisAreNamed(t *testing.T) {
	var file bytes.Buffer
	w := rdb.NewWriter(&file)
	for _, version := range []int{9, 10} {
		w.Key(fmt.Sprint("v", version), rdb.Module, 0)
		w.BeginModule(rdb.NewModuleID(seriesinfo.TypeName, version))
		for _, field := range []any{"", 0, 4096, 2, 0, 0.0, 0, 1, 0, 0, 0.0, 0, 1, "destination", 10, 0, 14, 0} {
			switch field := field.(type) {
			case string:
				w.ModuleText(field)
			case int:
				w.ModuleUnsigned(uint64(field))
			case float64:
				w.ModuleDouble(field)
			}
		}
		w.EndModule()
	}
	_, err := w.Close()
	testenv.Must(t, err)
	named := ""
	o := Options{RestoreBytesMax: RestoreBytesDefault, OnUnsupported: func(_ int, _ []byte, what string) { named += what }}
	f, err := OpenFile(&file, o, func(c *Call) error { return fmt.Errorf("%s was sent", c.Key) })
	for more := true; more && err == nil; {
		more, err = f.Next()
	}
	testenv.Must(t, err)
	testenv.Contains(t, named, "an aggregation that is newer", "in encoding 10, which is newer")
}
