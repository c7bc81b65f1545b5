// Command apidiff lists the changes that break a Go program written for an earlier version of this module:
//
//	apidiff [-added FILE] [-broken FILE] OLD NEW PATTERN...
//
// OLD and NEW are source trees, and the patterns name the packages that programs may import. Every exported name must
// be kept for good, so with -added it also refuses new ones that the file does not list. With -broken, exactly
// the names in that file must break.
//
// It follows the rules of golang.org/x/exp/apidiff, but for the module as a whole. That tool looks at one package at a
// time. It takes a type that has become an alias of one in another package for a break, and stops comparing its fields
// and methods.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/types"
	"log"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	added := flag.String("added", "", "file with the exported names that may be new, one on each line")
	broken := flag.String("broken", "", "file with the names that are known to break, one on each line")
	flag.Parse()
	if flag.NArg() < 3 {
		log.Fatal("usage: apidiff [-added FILE] [-broken FILE] OLD NEW PATTERN...")
	}
	var versions [2]module
	for i, dir := range flag.Args()[:2] {
		var err error
		if versions[i], err = load(dir, flag.Args()[2:]); err != nil {
			log.Fatalf("apidiff: load %s: %v", dir, err)
		}
	}
	problems := compare(versions[0], versions[1])
	if *broken != "" {
		problems = checkBreaks(problems, mustRead(*broken))
	}
	if *added != "" {
		problems = append(problems, checkAdditions(versions[0], versions[1], mustRead(*added))...)
	}
	if len(problems) > 0 {
		log.Fatal(strings.Join(problems, "\n"))
	}
}

func mustRead(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		log.Fatalf("apidiff: %v", err)
	}
	return string(text)
}

// module is one version of the API.
type module struct {
	path   string
	public map[string]*types.Package // by import path
}

// load checks the types of the packages from their sources, which is ten times as fast as compiling them.
func load(dir string, patterns []string) (module, error) {
	const mode = packages.NeedName | packages.NeedModule | packages.NeedTypes | packages.NeedImports | packages.NeedDeps
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: mode}, patterns...)
	if err != nil {
		return module{}, err
	}
	if packages.PrintErrors(loaded) > 0 {
		return module{}, errors.New("the packages have errors")
	}
	m := module{public: make(map[string]*types.Package)}
	for _, p := range loaded {
		if !slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			m.path = p.Module.Path
			m.public[p.PkgPath] = p.Types
		}
	}
	if len(m.public) == 0 {
		return module{}, fmt.Errorf("no package matches %q", patterns)
	}
	return m, nil
}
