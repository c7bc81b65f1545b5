package script

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// Functions is the replicated set of function libraries. Snapshots share it, so every change builds a new value.
type Functions struct {
	Libs   []*Library // in load order
	byName map[string]*libFunction
	Bytes  int
}

// Library holds the source of a library and the functions that it registered when it was loaded.
type Library struct {
	name, Code string
	// compiledAs is the library's name in a Compiler.
	compiledAs string
	functions  []*libFunction
}

func newLibrary(name, code string) *Library {
	return &Library{name: name, Code: code, compiledAs: "library " + SHA(code)}
}

// Name returns the name that the first line of the code gives.
func (l *Library) Name() string { return l.name }

type libFunction struct {
	lib         *Library
	name        string
	description string
	described   bool
	flags       scriptFlags
}

const (
	// These limits apply to all libraries together.
	functionBytesMax = 64 << 20
	functionsMax     = 10000
	errFunctionLimit = "ERR the libraries take more than 64 MiB or 10000 functions; FUNCTION DELETE makes room"
)

// loadLimits bound the loading of a library, which only registers functions.
var loadLimits = lua.Limits{Steps: 10_000_000, Bytes: scriptBytesMax, StringBytes: scriptStringMax}

func (f *Functions) lib(name string) *Library {
	for _, l := range f.Libs {
		if l.name == name {
			return l
		}
	}
	return nil
}

// find looks up a function by name, ignoring case.
func (f *Functions) find(name []byte) *libFunction { return f.byName[unicode15.ToLower(string(name))] }

// with returns a copy that lacks drop and includes add. It fails if a function name collides or a limit is exceeded.
func (f *Functions) with(drop *Library, add ...*Library) (out Functions, errText string) {
	out.byName = map[string]*libFunction{}
	for _, l := range append(slices.Clone(f.Libs), add...) {
		if l == drop {
			continue
		}
		out.Libs = append(out.Libs, l)
		out.Bytes += len(l.Code)
		for _, fn := range l.functions {
			key := unicode15.ToLower(fn.name)
			if out.byName[key] != nil {
				return Functions{}, "ERR Function " + fn.name + " already exists"
			}
			out.byName[key] = fn
		}
	}
	if out.Bytes > functionBytesMax || len(out.byName) > functionsMax {
		return Functions{}, errFunctionLimit
	}
	return out, ""
}

// parseLibraryHeader parses a library's shebang, "#!lua name=...", and returns the name.
func parseLibraryHeader(code string) (name, errText string) {
	if !strings.HasPrefix(code, "#!") {
		return "", "ERR Missing library metadata"
	}
	line, _, ended := strings.Cut(code, "\n")
	words, err := splitargs.Split([]byte(line))
	if !ended || err != nil {
		return "", "ERR Invalid library metadata"
	}
	given := false
	for _, word := range words[1:] {
		const key = "name="
		w := string(word)
		switch {
		case len(w) < len(key) || !unicode15.EqualFold(w[:len(key)], key):
			return "", "ERR Invalid metadata value given: " + w
		case given:
			return "", "ERR Invalid metadata value, name argument was given multiple times"
		}
		name, given = w[len(key):], true
	}
	switch engine := strings.TrimPrefix(string(words[0]), "#!"); {
	case !given:
		return "", "ERR Library name was not given"
	case !validName(name):
		return "", errBadName
	case !unicode15.EqualFold(engine, "lua"):
		return "", "ERR Engine '" + engine + "' not found"
	}
	return name, ""
}

const errBadName = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"

func validName(s string) bool {
	for i := range len(s) {
		c := s[i]
		if c != '_' && !('0' <= c && c <= '9') && !('a' <= c|0x20 && c|0x20 <= 'z') {
			return false
		}
	}
	return s != ""
}

// library returns the compiled library, compiling it if necessary.
func (k *Compiler) library(l *Library) (*compiled, string) {
	if c := k.find(l.compiledAs); c != nil {
		return c, ""
	}
	_, body, _ := strings.Cut(l.Code, "\n")
	p, err := lua.Compile("\n"+body, "user_function")
	if err != nil {
		return nil, "ERR Error compiling function: " + err.Error()
	}
	c := &compiled{source: l.Code, proto: p}
	k.add(l.compiledAs, c)
	return c, ""
}

// libraryLoad collects the functions that a library registers.
type libraryLoad struct {
	lib       *Library
	callbacks map[string]lua.Value // by the lower-case name
}

// loadLibrary runs a library's top level to discover its functions.
func loadLibrary(tx *engine.Tx, code string) (lib *Library, errText string) {
	name, errText := parseLibraryHeader(code)
	if errText != "" {
		return nil, errText
	}
	if !tx.Reserve(len(code), command.Discard) || !mayCompile(tx, len(code), command.Discard) {
		return nil, command.ErrOOM
	}
	st := newState(tx, environmentsOf(tx).loading, loadLimits, 0)
	defer tx.Unpin()
	lib = newLibrary(name, code)
	c, errText := stateOf(tx).Compiler.library(lib)
	if errText != "" {
		return nil, errText
	}
	if _, errText = registerFunctions(tx, st, c.proto, lib); errText != "" {
		return nil, errText
	}
	if len(lib.functions) == 0 {
		return nil, "ERR No functions registered"
	}
	return lib, ""
}

// registerFunctions runs a library's top level, and adds the functions to lib. It returns their callbacks by the
// lower-case name, or nil if it fails.
func registerFunctions(tx *engine.Tx, st *lua.State, p *lua.Proto, lib *Library) (_ map[string]lua.Value, errText string) {
	run := &scriptRun{tx: tx, library: &libraryLoad{lib: lib, callbacks: map[string]lua.Value{}}}
	st.Host = run
	if _, err := st.Run(p); err != nil {
		return nil, run.loadError(err)
	}
	return run.library.callbacks, ""
}

// loadError formats the error of a library's top level.
func (run *scriptRun) loadError(err *lua.Error) string {
	switch {
	case err.Fatal && run.tx.Limited() && err.Error() == lua.ErrBytes:
		return command.ErrOOM
	case err.Fatal:
		return "ERR Error registering functions: FUNCTION LOAD timeout: it takes too many steps or too much memory"
	}
	err.Source = "" // omit the source position from the reply
	return "ERR Error registering functions: " + run.errorText(err)
}

// AppendTo appends the library's snapshot encoding: its name, a u16 function count, and for each function its name, u8
// flags, a u8 that is 1 if it has a description, and the description.
func (l *Library) AppendTo(dst []byte) []byte {
	dst = append(store.AppendString(dst, l.name), byte(len(l.functions)), byte(len(l.functions)>>8))
	for _, f := range l.functions {
		dst = append(store.AppendString(dst, f.name), byte(f.flags), byte(engine.BoolInt(f.described)))
		dst = store.AppendString(dst, f.description)
	}
	return dst
}

// Load adds the libraries of a snapshot record, asking source for the code of each. It returns false if the record is
// malformed.
func (f *Functions) Load(payload []byte, source func(*store.Decoder) string) bool {
	d := store.Decoder{Rest: payload}
	var libs []*Library
	for len(d.Rest) > 0 && !d.Bad {
		lib := newLibrary(string(d.Bytes()), source(&d))
		for n := int(d.Byte()) | int(d.Byte())<<8; n > 0 && !d.Bad; n-- {
			f := &libFunction{lib: lib, name: string(d.Bytes()), flags: scriptFlags(d.Byte())}
			f.described = d.Byte() != 0
			f.description = string(d.Bytes())
			lib.functions = append(lib.functions, f)
		}
		libs = append(libs, lib)
	}
	all, errText := f.with(nil, libs...)
	if d.Bad || errText != "" {
		return false
	}
	*f = all
	return true
}

// Len returns the number of functions in all libraries.
func (f *Functions) Len() int { return len(f.byName) }

// Sources returns the code of each library by its name.
func (f *Functions) Sources() map[string]string {
	all := make(map[string]string, len(f.Libs))
	for _, l := range f.Libs {
		all[l.name] = l.Code
	}
	return all
}
