package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// pkg is a package with its types, without its tests.
type pkg struct {
	name, dir string
	set       *token.FileSet
	files     []*ast.File
	text      map[string][]byte // by the path of a file
	info      types.Info
}

// listing is what "go list" says of a package.
type listing struct {
	ImportPath, Name, Dir, Export string
	GoFiles                       []string
}

// load parses a package, and takes the types of its imports from the compiler.
func load(path string) (*pkg, error) {
	out, err := goCommand("list", "-export", "-deps", "-json=ImportPath,Name,Dir,Export,GoFiles", path)
	if err != nil {
		return nil, err
	}
	exports := make(map[string]string)
	var last listing // A package is listed after its dependencies.
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		last = listing{}
		if err := d.Decode(&last); err != nil {
			return nil, err
		}
		exports[last.ImportPath] = last.Export
	}
	p := &pkg{
		name: last.Name, dir: last.Dir, set: token.NewFileSet(), text: make(map[string][]byte),
		info: types.Info{Types: make(map[ast.Expr]types.TypeAndValue)},
	}
	for _, name := range last.GoFiles {
		if err := p.parse(filepath.Join(p.dir, name)); err != nil {
			return nil, err
		}
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	checker := types.Config{Importer: importer.ForCompiler(p.set, "gc", open)}
	_, err = checker.Check(last.ImportPath, p.set, p.files, &p.info)
	return p, err
}

func (p *pkg) parse(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	f, err := parser.ParseFile(p.set, path, text, parser.SkipObjectResolution)
	p.text[path] = text
	p.files = append(p.files, f)
	return err
}

// goCommand runs the go command, and returns its output.
func goCommand(args ...string) ([]byte, error) {
	var complaint bytes.Buffer
	cmd := exec.Command("go", args...)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w\n%s", args[0], err, &complaint)
	}
	return out, nil
}
