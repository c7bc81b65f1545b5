package importer

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func triedImporter() *importer {
	return &importer{ui: terminal.Discard(), databases: 1}
}

func TestTrialFindsWhatTheClusterWouldRefuse(t *testing.T) {
	record := func(kind byte, key string, elements ...string) []byte {
		return slices.Concat([]byte{kind}, rdbtest.Texts(key), []byte{byte(len(elements))}, rdbtest.Texts(elements...))
	}
	long := strings.Repeat("x", 3<<20)
	list, protected := record(1, "long", long, long, "x"), append([]byte{0xF1}, record(1, "lock", "a")...)
	for name, c := range map[string]struct {
		record []byte
		limits targetLimits
		want   []string
	}{
		"a large list":            {list, targetLimits{entryBytes: 4 << 20}, nil},
		"a long element":          {list, targetLimits{entryBytes: 2 << 20}, []string{`"long"`, "raft-max-entry-bytes"}},
		"a long argument":         {list, targetLimits{argumentBytes: 2 << 20}, []string{`"long"`, "proto-max-bulk-len"}},
		"a member twice":          {record(2, "twice", "a", "a"), targetLimits{}, []string{`"twice"`, "Bad data format"}},
		"a broken library":        {append([]byte{0xF5}, rdbtest.Texts("#!lua name=l\n(")...), targetLimits{}, []string{"FUNCTION"}},
		"a protected key":         {protected, targetLimits{}, nil},
		"one that may be evicted": {protected, targetLimits{evicts: true}, []string{`"lock"`, "BLESS"}},
	} {
		t.Run(name, func(t *testing.T) {
			im := triedImporter()
			im.limits = c.limits
			_, err := im.try(bytes.NewReader((&rdbtest.NewerSample{Magic: "REDIS0017"}).File(c.record)))
			if c.want == nil {
				testenv.Must(t, err)
			}
			testenv.Contains(t, fmt.Sprint(err), c.want...)
		})
	}
}
