package overlay

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestOverlayFitsOrSaysWhy(t *testing.T) {
	root := t.TempDir()
	fitting := Toolchain{GOROOT: root, GOMODCACHE: root + "-modules", GOVERSION: fittedTo + ".1"}
	sources := make(map[string]string)
	for _, e := range edits {
		sources[fitting.source(e.file)] += strings.Repeat(e.text, e.count)
	}
	for path, text := range sources {
		testenv.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		testenv.WriteFile(t, path, text)
	}
	_, err := Write(t.TempDir(), fitting)
	testenv.Must(t, err)

	testenv.WriteFile(t, fitting.source("runtime/chan.go"), "package runtime")
	for why, toolchain := range map[string]Toolchain{
		"runtime/chan.go has": fitting,
		"this is go1.99.0":    {GOROOT: root, GOVERSION: "go1.99.0"},
		"module cache":        {GOROOT: root, GOMODCACHE: filepath.Dir(root), GOVERSION: fitting.GOVERSION},
	} {
		if _, err := Write(t.TempDir(), toolchain); !errors.Is(err, ErrUnfit) || !strings.Contains(err.Error(), why) {
			t.Errorf("got %v, want %q", err, why)
		}
	}
}
