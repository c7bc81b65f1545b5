package intake

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestDeprecatedOptions(t *testing.T) {
	var file bytes.Buffer
	w := rdb.NewWriter(&file)
	w.Database(0, 1, 1)
	w.Key("k", rdb.Set, 5000)
	w.Set(2, slices.Values([]string{"first", "second"}))
	_, err := w.Close()
	testenv.Must(t, err)
	for o, want := range map[Options]string{
		{WholeBytesMax: 100}:                           "RESTORE k",
		{WholeBytesMax: 100, Now: 6000}:                "",
		{WholeBytesMax: 8, Temp: "tmp"}:                "RENAMENX tmp",
		{WholeBytesMax: 8, Temp: "tmp", Replace: true}: "RENAME tmp",
	} {
		last := ""
		f, err := OpenFile(bytes.NewReader(file.Bytes()), o, func(c *Call) error {
			if bytes.HasPrefix(c.Args[0], []byte("RE")) {
				last = fmt.Sprintf("%s %.3s", c.Args[0], c.Args[1])
			}
			return nil
		})
		for more := true; more && err == nil; {
			more, err = f.Next()
		}
		if err != nil || last != want {
			t.Errorf("%+v: the key is created by %q (%v), want %q", o, last, err, want)
		}
	}
}
