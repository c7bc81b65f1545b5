package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
)

// slipsFile has the slips, and describes their format. Like all paths in it, it is relative to the module's root.
const slipsFile = "internal/testkit/mutate/testdata/slips.txt"

// slip is a fault that was written to break one invariant of docs/internals/SAFETY.md.
type slip struct {
	invariant, description string
	dir, function          string
	from, to               string // a text that occurs once in the function, and what takes its place
	testDir, test          string
	says                   string // a part of the message with which the test must fail
}

func (s slip) String() string { return s.invariant + ": " + s.description }

func readSlips(path string) (slips []slip, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	invariant := ""
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		switch {
		case strings.HasPrefix(paragraph, "#"):
		case strings.HasPrefix(paragraph, "== "):
			invariant = strings.TrimPrefix(paragraph, "== ")
		default:
			s, err := parseSlip(invariant, paragraph)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			slips = append(slips, s)
		}
	}
	return slips, nil
}

func parseSlip(invariant, paragraph string) (slip, error) {
	description, rest, _ := strings.Cut(paragraph, "\n")
	s := slip{invariant: invariant, description: description}
	for line := range strings.Lines(rest) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		value = strings.TrimSpace(value)
		switch key {
		case "in":
			s.dir, s.function, _ = strings.Cut(value, " ")
		case "from":
			s.from = value
		case "to":
			s.to = value
		case "test":
			s.testDir, s.test, _ = strings.Cut(value, " ")
		case "says":
			s.says = value
		default:
			return s, fmt.Errorf("%s: unknown key %q", s, key)
		}
	}
	if s.function == "" || s.from == "" || s.test == "" || s.says == "" {
		return s, fmt.Errorf("%s: a slip needs the keys in, from, test and says", s)
	}
	return s, nil
}

// function is a declaration with the file that has it.
type function struct {
	*ast.FuncDecl
	packageName string
	file        *token.File
	text        []byte
}

// findFunction looks for a function, or for Type.method, in the files of a directory, including its tests.
func findFunction(dir, name string) (function, error) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.go")) // A bad pattern finds nothing, which is reported below.
	declared := []byte(" " + name[strings.LastIndexByte(name, '.')+1:] + "(")
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return function{}, err
		}
		if !bytes.Contains(text, declared) {
			continue
		}
		set := token.NewFileSet()
		f, err := parser.ParseFile(set, path, text, parser.SkipObjectResolution)
		if err != nil {
			return function{}, err
		}
		for _, decl := range f.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && functionName(fn) == name {
				return function{fn, f.Name.Name, set.File(f.Pos()), text}, nil
			}
		}
	}
	return function{}, fmt.Errorf("%s has no function %s", dir, name)
}

func (f function) source(n ast.Node) string {
	return string(f.text[f.file.Offset(n.Pos()):f.file.Offset(n.End())])
}

// plant returns the edit that makes the function run a copy of its body with the slip, if mutant id is switched on.
func (f function) plant(s slip, id int) (edit, error) {
	body := f.source(f.Body)
	if n := strings.Count(body, s.from); n != 1 {
		return edit{}, fmt.Errorf("%s has %q %d times, so the slip has to be adapted", s.function, s.from, n)
	}
	body = strings.Replace(body, s.from, s.to, 1)
	call := fmt.Sprintf("func() %s(); return", body)
	if results := f.Type.Results; results != nil {
		call = fmt.Sprintf("return func() %s %s()", f.source(results), body)
	}
	at := f.Body.Lbrace + 1
	return edit{at, at, fmt.Sprintf("if mutantOn(%d) { %s };", id, call)}, nil
}

// plantAll returns, by their paths, the files that have the slips as mutants. Their ids are their positions, from 1.
func plantAll(slips []slip) (map[string][]byte, error) {
	sources := make(map[string][]byte)
	edits := make(map[string][]edit)
	for i, s := range slips {
		f, err := findFunction(s.dir, s.function)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s, err)
		}
		e, err := f.plant(s, i+1)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s, err)
		}
		path := f.file.Name()
		edits[path] = append(edits[path], e)
		sources[path] = apply(f.file, f.text, edits[path])
		addSwitches(sources, s.dir, f.packageName)
	}
	return sources, nil
}
