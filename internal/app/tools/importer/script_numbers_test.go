package importer

import (
	"bufio"
	"bytes"
	"fmt"
	"testing"
)

func TestFileTellsHowItsWriterPassedNumbers(t *testing.T) {
	for _, c := range []struct {
		field, version string
		want           bool
	}{
		{"redis-ver", "6.2.14", false},
		{"redis-ver", "7.0.15", false},
		{"redis-ver", "7.2.0", true},
		{"redis-ver", "8.0.1", true},
		{"valkey-ver", "9.1.0", true},
		{"other", "9.1.0", false},
	} {
		head := fmt.Appendf(nil, "REDIS0010\xfa%c%s%c%s", len(c.field), c.field, len(c.version), c.version)
		file := dumpFile{Reader: bufio.NewReader(bytes.NewReader(head))}
		if got := file.writerPassesShortNumbers(); got != c.want {
			t.Errorf("%s %s: %v", c.field, c.version, got)
		}
	}
}
