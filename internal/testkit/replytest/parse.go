package replytest

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ErrSyntax is wrapped by every error of Parse.
var ErrSyntax = errors.New("script syntax")

// These limit the length of a script line and of an argument after {text*count} is expanded.
const (
	lineBytesMax = 1 << 20
	argBytesMax  = 64 << 20
)

type stepKind uint8

const (
	stepText stepKind = iota // a comment or an empty line
	stepServer
	stepSince
	stepDiffers
	stepProto
	stepConn
	stepDB
	stepWait
	stepBlocked
	stepSend // a command whose reply comes later
	stepAwait
	stepCommand
)

// step is one line of a script, together with its expected reply.
type step struct {
	kind stepKind
	line int    // from 1
	text string // the line as written
	name string // stepConn, stepServer, stepSince, stepAwait
	n    int    // stepProto, stepDB, stepBlocked
	wait time.Duration
	args []string
	mask string // "", or a marker without its tilde
	want string // the reply that the script expects
}

// Script is a parsed script.
type Script struct {
	// Name is the file's name without its directory.
	Name string
	// Server is set if the script cannot run on the bare state machine.
	Server bool
	// Mode is "cluster" or "sentinel" if the server must run in that mode.
	Mode string
	// Since is the oldest Redis version that can run the script. It is empty for 7.0, the version of the oracle.
	Since string
	steps []step
}

// Load parses every *.txt of a directory, in the order of their names.
func Load(dir string) ([]*Script, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil {
		return nil, fmt.Errorf("scripts: %w", err)
	}
	var out []*Script
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			return nil, fmt.Errorf("scripts: %w", err)
		}
		s, err := Parse(filepath.Base(name), f)
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

// Parse reads a script.
func Parse(name string, r io.Reader) (*Script, error) {
	s := &Script{Name: name}
	sc := bufio.NewScanner(r)
	sc.Buffer(nil, lineBytesMax)
	for line := 1; sc.Scan(); line++ {
		if err := s.addLine(line, sc.Text()); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, line, err)
		}
	}
	if err := sc.Err(); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

// ForOracle returns the script without the commands marked with @differs. A rewrite preserves them, like comments.
func (s *Script) ForOracle() *Script {
	c := *s
	c.steps = slices.Clone(s.steps)
	for i, st := range s.steps {
		if i > 0 && s.steps[i-1].kind == stepDiffers && st.replies() {
			c.steps[i] = step{text: st.text + "\n" + st.want}
		}
	}
	return &c
}

// Commands lists the commands that the script sends, in lower case. Any second word may be a subcommand, so it is also
// listed, as "first|second".
func (s *Script) Commands() []string {
	var out []string
	for i := range s.steps {
		a := s.steps[i].args
		if len(a) > 1 && strings.EqualFold(a[0], send) {
			a = a[1:]
		}
		if len(a) == 0 {
			continue
		}
		name := strings.ToLower(a[0])
		if name == scanAll {
			name = "scan"
		}
		out = append(out, name)
		if len(a) > 1 {
			out = append(out, name+"|"+strings.ToLower(a[1]))
		}
	}
	return out
}

func (s *Script) addLine(line int, text string) error {
	st := step{line: line, text: text}
	switch {
	case strings.TrimSpace(text) == "" || strings.HasPrefix(text, "# "):
	case strings.HasPrefix(text, "@"):
		if err := st.directive(); err != nil {
			return err
		}
		switch st.kind {
		case stepServer:
			s.Server, s.Mode = true, st.name
		case stepSince:
			s.Since = st.name
		}
	case strings.HasPrefix(text, "& "):
		if err := st.command(); err != nil {
			return err
		}
		st.kind = stepSend
	case strings.HasPrefix(text, "> "):
		if err := st.command(); err != nil {
			return err
		}
	default:
		return s.addReply(text)
	}
	s.steps = append(s.steps, st)
	return nil
}

// addReply takes a line that follows a command as its reply.
func (s *Script) addReply(text string) error {
	if n := len(s.steps); n > 0 && s.steps[n-1].replies() && s.steps[n-1].want == "" {
		s.steps[n-1].want = text
		return nil
	}
	return fmt.Errorf("%w: a reply without a command: %q", ErrSyntax, text)
}

// replies reports whether a reply follows the step.
func (st *step) replies() bool { return st.kind == stepCommand || st.kind == stepAwait }

func (st *step) directive() error {
	word, arg, _ := strings.Cut(st.text[1:], " ")
	var err error
	switch word {
	case "server":
		st.kind, st.name = stepServer, arg
		if arg != "" && arg != "cluster" && arg != "sentinel" {
			err = errors.New("unknown mode")
		}
	case "differs":
		st.kind = stepDiffers
		if arg == "" {
			err = errors.New("the reason is missing")
		}
	case "since":
		st.kind, st.name = stepSince, arg
		_, err = version(arg)
	case "resp2", "resp3":
		st.kind, st.n = stepProto, int(word[4]-'0')
	case "conn":
		st.kind, st.name = stepConn, arg
	case "await":
		st.kind, st.name = stepAwait, arg
	case "blocked":
		st.kind = stepBlocked
		st.n, err = strconv.Atoi(arg)
	case "db":
		st.kind = stepDB
		st.n, err = strconv.Atoi(arg)
	case "wait":
		st.kind = stepWait
		st.wait, err = time.ParseDuration(arg)
	default:
		err = errors.New("unknown directive")
	}
	if err != nil {
		return fmt.Errorf("%w: @%s: %w", ErrSyntax, word, err)
	}
	return nil
}

func (st *step) command() error {
	st.kind = stepCommand
	text := st.text[2:]
	if i := strings.LastIndex(text, "  ~"); i >= 0 {
		text, st.mask = text[:i], text[i+3:]
		if !slices.Contains(masks, st.mask) {
			return fmt.Errorf("%w: unknown marker ~%s", ErrSyntax, st.mask)
		}
	}
	var err error
	st.args, err = splitArgs(text)
	if err == nil && len(st.args) == 0 {
		err = fmt.Errorf("%w: no command", ErrSyntax)
	}
	return err
}

// splitArgs splits a command line.
func splitArgs(s string) ([]string, error) {
	var out []string
	for {
		s = strings.TrimLeft(s, " ")
		if s == "" {
			return out, nil
		}
		var arg string
		if s[0] == '"' {
			quoted, err := strconv.QuotedPrefix(s)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrSyntax, err)
			}
			if arg, err = strconv.Unquote(quoted); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrSyntax, err)
			}
			s = s[len(quoted):]
		} else {
			word, rest, _ := strings.Cut(s, " ")
			var err error
			if arg, err = repeat(word); err != nil {
				return nil, err
			}
			s = rest
		}
		out = append(out, arg)
	}
}

// repeat expands {text*count} and returns any other word unchanged.
func repeat(word string) (string, error) {
	star := strings.LastIndexByte(word, '*')
	if len(word) < 5 || word[0] != '{' || word[len(word)-1] != '}' || star < 2 {
		return word, nil
	}
	n, err := strconv.Atoi(word[star+1 : len(word)-1])
	if err != nil {
		return word, nil
	}
	if n < 0 || n > argBytesMax/(star-1) {
		return "", fmt.Errorf("%w: %s makes more than %d bytes", ErrSyntax, word, argBytesMax)
	}
	return strings.Repeat(word[1:star], n), nil
}
