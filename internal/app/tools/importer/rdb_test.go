package importer

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestEachSkippedKeyIsNamedOnce(t *testing.T) {
	var out strings.Builder
	im := &importer{opts: Options{SkipUnsupported: true}, ui: terminal.New(nil, &out, &out)}
	for _, key := range []string{"first", "first", "second"} {
		im.unsupported.add(0, []byte(key), "a value of a module")
		testenv.Must(t, im.checkUnsupported())
	}
	if text := out.String(); strings.Count(text, `"first"`) != 1 || strings.Count(text, `"second"`) != 1 {
		t.Errorf("the warnings are:\n%s", text)
	}
}
