package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/readonce"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// Limits of configuration files.
const (
	fileBytesMax    = 1 << 20
	lineBytesMax    = 64 << 10
	includeDepthMax = 16
	includeFilesMax = 256
	problemsMax     = 100 // errors reported
)

// unsupported directives would change what the server does if they were skipped, so they are errors.
var unsupported = map[string]string{
	"loadmodule": "modules are not supported",
	"sentinel":   "every node answers Sentinel commands itself",
}

// ParseFile loads a file in redis.conf syntax over the current values and remembers its path for Rewrite. On error the
// values are unchanged and the error has a FileError for each invalid line. Users and Renames are set even then, so
// that their errors can be reported too.
//
// As in Redis, relative includes start at the working directory. The last of repeated directives wins, except that save
// and join accumulate and client-output-buffer-limit changes only the classes it names.
func (c *Config) ParseFile(path string) ([]Warning, error) {
	abs, err := dirfd.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("config: %w", err)
	}
	data, stream, err := readInput(path)
	if err != nil {
		return nil, err
	}
	if stream {
		abs = regularFileAt(abs)
	}
	return c.load(path, abs, data)
}

// regularFileAt returns the file to which a path such as /dev/stdin leads, or "". Rewrite must replace nothing else.
func regularFileAt(path string) string {
	target, _ := filepath.EvalSymlinks(path)
	if info, err := os.Stat(target); err != nil || !info.Mode().IsRegular() || readonce.IsStream(target) {
		return ""
	}
	return target
}

// ParseReader loads a configuration from r, using name in errors. It leaves Rewrite without a file.
func (c *Config) ParseReader(name string, r io.Reader) ([]Warning, error) {
	data, err := readLimited(name, r)
	if err != nil {
		return nil, err
	}
	return c.load(name, "", data)
}

func (c *Config) load(name, path string, data []byte) ([]Warning, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.newLoader(c.values())
	l.parse(name, data, 0)
	c.directives, c.renames = l.directives, l.renames
	if len(l.problems) > 0 {
		return l.warnings, JoinErrors(l.problems...)
	}
	c.commit(l.vals)
	c.noteConfigured(l)
	c.file = path
	c.start.piped = path == ""
	c.leftovers = l.leftovers()
	return l.warnings, nil
}

// values returns a copy of all values. The caller holds mu.
func (c *Config) values() []*value {
	vals := make([]*value, len(c.cells))
	for i := range c.cells {
		vals[i] = c.cells[i].val.Load()
	}
	return vals
}

// commit adds to vals what they imply, and stores those that differ from the values in place. The caller holds mu.
func (c *Config) commit(vals []*value) {
	c.implyFollowerReads(vals)
	for i, v := range vals {
		if c.cells[i].val.Load() != v {
			c.cells[i].store(v)
		}
	}
}

func isStream(path string) bool { return readonce.Has(path) || readonce.IsStream(path) }

// readInput is readFile for the files of a start. A daemon, or a node that runs again, gets what a pipe had at first.
func readInput(path string) (data []byte, stream bool, err error) {
	if stream = isStream(path); stream {
		data, err = readonce.Read(path, func() ([]byte, error) { return readFile(path) })
	} else {
		data, err = readFile(path)
	}
	return data, stream, err
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("config: %w", err)
	}
	defer f.Close()
	return readLimited(path, f)
}

func readLimited(name string, r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, fileBytesMax+1))
	if err != nil {
		return nil, fmt.Errorf("config: read %s: %w", name, err)
	}
	if len(data) > fileBytesMax {
		return nil, fmt.Errorf("%w: %s is larger than %d bytes", ErrLimit, name, fileBytesMax)
	}
	return textfile.Decode(data), nil
}

// loader stages the values from files or flags, so that nothing changes if loading fails.
type loader struct {
	vals         []*value
	origin       origin // of the values that are being assigned
	file         string // likewise, if they are in a file
	seen         []bool // assigned in this pass
	directives   []Directive
	renames      []Directive
	warnings     []Warning
	problems     []error
	files        int
	standIn      bool
	skipsStreams bool // an include of a pipe adds nothing
	// review, if set, gets the unknown names and invalid values, which are then skipped.
	review *Review
	// incomplete is set if a pipe or an unknown choice was skipped, so that a start may get other values.
	incomplete bool
}

func (c *Config) newLoader(vals []*value) *loader {
	return &loader{vals: vals, seen: make([]bool, len(vals)), standIn: c.standIn}
}

func (l *loader) parse(file string, data []byte, depth int) {
	if err := textfile.CheckLineEnds(data); err != nil {
		l.problems = append(l.problems, &FileError{File: file, Line: 1, Text: err.Error(), Err: ErrSyntax})
		return
	}
	number := 0
	for line := range bytes.Lines(data) {
		number++
		if err := l.line(file, number, line, depth); err != nil && len(l.problems) < problemsMax {
			l.problems = append(l.problems, err)
		}
	}
}

func (l *loader) line(file string, number int, line []byte, depth int) error {
	fail := func(kind error, format string, args ...any) error {
		return &FileError{File: file, Line: number, Text: fmt.Sprintf(format, args...), Err: kind}
	}
	if len(line) > lineBytesMax {
		return fail(ErrLimit, "the line is longer than %d bytes", lineBytesMax)
	}
	args, err := lineWords(line)
	if err != nil {
		return fail(ErrSyntax, "%v", err)
	}
	if len(args) == 0 {
		return nil
	}
	if bytes.IndexByte(line, 0) >= 0 {
		return fail(ErrSyntax, "the line contains NUL bytes: save the file as plain text, in UTF-8")
	}
	name, args := strings.ToLower(args[0]), args[1:]
	switch name {
	case "include":
		return l.include(fail, args, depth)
	case "user":
		if len(args) == 0 {
			return fail(ErrInvalidValue, "'user' takes a name and rules")
		}
		l.directives = append(l.directives, Directive{file, number, args, l.origin != fromFile})
		return nil
	case "rename-command":
		if len(args) != 2 {
			return fail(ErrInvalidValue, "'rename-command' takes a command and its new name, which may be empty")
		}
		l.renames = append(l.renames, Directive{file, number, args, l.origin != fromFile})
		return nil
	}
	if why, ok := unsupported[name]; ok {
		return fail(ErrUnsupported, "'%s' is not supported: %s", name, why)
	}
	r, ok := find(name)
	if !ok && l.review != nil {
		l.reviewName(fmt.Sprintf("%s:%d", file, number), name)
		return nil
	}
	if !ok {
		shown := showUnknown(name, len(args) > 0)
		why, wrong := classifyUnknown(name, shown)
		if wrong != "" {
			return fail(ErrUnknown, "%s", wrong)
		}
		l.warnings = append(l.warnings, Warning{File: file, Line: number, Name: shown, Reason: why})
		return nil
	}
	s := table[r.index]
	l.file = file
	err = l.assign(r, args)
	if err != nil && (s.NoEffect == "" || s.fixed) {
		if l.review != nil {
			l.reviewValue(fmt.Sprintf("%s:%d", file, number), s, err)
			return nil
		}
		return fail(ErrInvalidValue, "%s", s.explain(r.name, args, err))
	}
	if s.NoEffect != "" { // An invalid value is tolerated here, since it may be valid in another version.
		same := err == nil && l.vals[r.index].text == parsedDefaults[r.index].text
		l.warnings = append(l.warnings, Warning{File: file, Line: number, Name: r.name, Reason: s.NoEffect, Default: same})
	}
	return nil
}

// lineWords returns the words of a line, none for a blank line or a comment.
func lineWords(line []byte) ([]string, error) {
	line = bytes.Trim(line, " \t\r\n")
	if len(line) == 0 || line[0] == '#' {
		return nil, nil
	}
	split, err := splitargs.Split(line)
	if err != nil {
		return nil, err
	}
	args := make([]string, len(split))
	for i, w := range split {
		args[i] = string(w)
	}
	return args, nil
}

func (l *loader) assign(r ref, args []string) error {
	s := table[r.index]
	if s.expand != nil {
		return l.assignShorthand(s, args)
	}
	if l.standIn && s.Name == standInDaemonize.Name {
		s = standInDaemonize
	}
	var old *value
	if s.merge || s.accumulate && l.seen[r.index] {
		old = l.vals[r.index]
	}
	v, err := s.parse(old, args)
	if err != nil {
		return err
	}
	v.origin = l.origin
	if earlier := l.vals[r.index]; earlier != parsedDefaults[r.index] && IsKeepable(s.Name) {
		v.hides = earlier
	}
	if s.accumulate && v.text != "" {
		v.sources = l.addSource(old)
	}
	l.vals[r.index], l.seen[r.index] = v, true
	return nil
}

// addSource returns the sources of a value that extends old, which may be nil.
func (l *loader) addSource(old *value) (sources []string) {
	source := l.file
	switch l.origin {
	case fromFlag:
		source = "the flags"
	case fromEnvironment:
		source = "config-dir"
	}
	if old != nil {
		sources = slices.Clone(old.sources)
	}
	if !slices.Contains(sources, source) {
		sources = append(sources, source)
	}
	return sources
}

func (l *loader) assignShorthand(s *Setting, args []string) error {
	if len(args) != 1 {
		return wrongArity
	}
	pairs, err := s.expand(args[0])
	if err != nil {
		return err
	}
	for _, p := range pairs {
		if err := l.assign(byName[p[0]], []string{p[1]}); err != nil {
			return err
		}
	}
	return nil
}

// include loads other files in place of the line. It is not an error if a pattern matches nothing.
func (l *loader) include(fail func(error, string, ...any) error, args []string, depth int) error {
	if len(args) != 1 {
		return fail(ErrInvalidValue, "'include' takes one file name or pattern")
	}
	if depth+1 >= includeDepthMax {
		return fail(ErrLimit, "files are included more than %d deep", includeDepthMax)
	}
	paths := args
	if glob.HasMeta(args[0]) {
		var err error
		if paths, err = filepath.Glob(args[0]); err != nil {
			return fail(ErrSyntax, "include %q: %v", args[0], err)
		}
		slices.Sort(paths)
	}
	for _, p := range paths {
		if l.files++; l.files > includeFilesMax {
			return fail(ErrLimit, "more than %d files are included", includeFilesMax)
		}
		if l.skipsStreams && isStream(p) {
			l.incomplete = true
			continue
		}
		data, stream, err := readInput(p)
		if err != nil {
			return fail(err, "include: %s", strings.TrimPrefix(err.Error(), "config: "))
		}
		outer := l.origin
		if stream && outer == fromFile {
			l.origin = fromStream
		}
		l.parse(p, data, depth+1)
		l.origin = outer
	}
	return nil
}

// explain describes the expected and the given value.
func (s *Setting) explain(name string, args []string, err error) string {
	if errors.Is(err, wrongArity) && !s.multi() {
		return fmt.Sprintf("'%s' takes one value, got %d", name, len(args))
	}
	got := fmt.Sprintf("%q", shorten(strings.Join(args, " ")))
	if s.Sensitive || s.unquotable {
		got = masked
	}
	return fmt.Sprintf("'%s' takes %s, got %s", name, s.Expects(), got)
}

const shownBytesMax = 64 // how much of a rejected value an error quotes

func shorten(s string) string {
	if len(s) > shownBytesMax {
		return s[:shownBytesMax] + "..."
	}
	return s
}
