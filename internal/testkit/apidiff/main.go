// Command apidiff lists the changes that break a Go program written for an earlier version of this module:
//
//	apidiff [-added FILE] OLD NEW PATTERN...
//
// OLD and NEW are source trees, and the patterns name the packages that programs may import. Every exported name must
// be kept for good, so with -added it also refuses new ones that the file does not list.
//
// It follows the rules of golang.org/x/exp/apidiff, but for the module as a whole. That tool looks at one package at a
// time. It takes a type that has become an alias of one in another package for a break, and stops comparing its fields
// and methods.
package main

import (
	"flag"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	list := flag.String("added", "", "file with the exported names that may be new, one on each line")
	flag.Parse()
	if flag.NArg() < 3 {
		log.Fatal("usage: apidiff [-added FILE] OLD NEW PATTERN...")
	}
	var versions [2]module
	for i, dir := range flag.Args()[:2] {
		var err error
		if versions[i], err = load(dir, flag.Args()[2:]); err != nil {
			log.Fatalf("apidiff: load %s: %v", dir, err)
		}
	}
	problems := compare(versions[0], versions[1])
	if *list != "" {
		allowed, err := os.ReadFile(*list)
		if err != nil {
			log.Fatalf("apidiff: %v", err)
		}
		problems = append(problems, checkAdditions(versions[0], versions[1], string(allowed))...)
	}
	if len(problems) > 0 {
		log.Fatal(strings.Join(problems, "\n"))
	}
}

// module is one version of the API.
type module struct {
	path   string
	public map[string]*types.Package // by import path
}

// load compiles the packages and reads their export data.
func load(dir string, patterns []string) (module, error) {
	const format = "{{.ImportPath}}\t{{.Export}}\t{{if not .DepOnly}}{{.Module.Path}}{{end}}"
	list := exec.Command("go", append([]string{"list", "-export", "-deps", "-f", format}, patterns...)...)
	list.Dir, list.Stderr = dir, os.Stderr
	out, err := list.Output()
	if err != nil {
		return module{}, err
	}
	m, exports := module{public: make(map[string]*types.Package)}, make(map[string]string)
	reader := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		path, export, root := fields[0], fields[1], fields[2]
		exports[path] = export
		if root == "" || export == "" || slices.Contains(strings.Split(path, "/"), "internal") {
			continue
		}
		m.path = root
		if m.public[path], err = reader.Import(path); err != nil {
			return module{}, err
		}
	}
	if len(m.public) == 0 {
		return module{}, fmt.Errorf("no package matches %q", patterns)
	}
	return m, nil
}
