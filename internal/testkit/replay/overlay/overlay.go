// Package overlay writes the files with which "go test -overlay" builds a runtime whose scheduler follows a seed
// (docs/adr/0009). The toolchain itself is not changed.
//
// That runtime has no secure random numbers, so it is for the simulations' test binaries only.
package overlay

import (
	_ "embed" // for the scheduler
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"strings"
)

//go:embed scheduler.go.txt
var scheduler string

// fittedTo is the release of Go whose runtime the edits were read against. Another may have all their texts, and still
// mean something else by them.
const fittedTo = "go1.27"

// ErrUnfit means that a toolchain cannot have the overlay.
var ErrUnfit = errors.New("the seeded scheduler does not fit this Go")

// Toolchain is a part of what "go env -json" prints.
type Toolchain struct{ GOROOT, GOMODCACHE, GOVERSION string }

// Write fills a directory, whose path must be absolute, and returns the file to pass to -overlay.
func Write(dir string, t Toolchain) (string, error) {
	files, err := t.editedFiles()
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnfit, err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	paths := make(map[string]string)
	for name, text := range files {
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "_")+".txt")
		paths[t.source(name)] = path
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	index, err := json.Marshal(map[string]any{"Replace": paths})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, index, 0o644)
}

func (t Toolchain) source(name string) string { return filepath.Join(t.GOROOT, "src", name) }

func (t Toolchain) editedFiles() (map[string]string, error) {
	if version.Lang(t.GOVERSION) != fittedTo {
		return nil, fmt.Errorf("it is made for %s, and this is %s", fittedTo, t.GOVERSION)
	}
	if rel, err := filepath.Rel(t.GOMODCACHE, t.GOROOT); err == nil && filepath.IsLocal(rel) {
		return nil, errors.New("the toolchain lies in the module cache, where Go refuses overlays; install it elsewhere")
	}
	files := map[string]string{"runtime/replay.go": scheduler}
	for _, e := range edits {
		if files[e.file] == "" {
			text, err := os.ReadFile(t.source(e.file))
			if err != nil {
				return nil, err
			}
			files[e.file] = string(text)
		}
		if count := strings.Count(files[e.file], e.text); count != e.count {
			return nil, fmt.Errorf("%s has %q %d times, not %d", e.file, e.text, count, e.count)
		}
		files[e.file] = strings.ReplaceAll(files[e.file], e.text, e.replacement)
	}
	return files, nil
}
