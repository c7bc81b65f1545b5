package config

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// BindFlags adds a flag for every setting and alias, and panics if one already exists. Old names and settings without
// effect are hidden from the help. Flags take a value, as in Redis ("--protected-mode no"). A few Redoubt switches may
// stand alone, and then need an equals sign for a value ("--bootstrap=no").
func BindFlags(fs *pflag.FlagSet) {
	for _, s := range table {
		v := &flagValue{s: s}
		for _, name := range append([]string{s.Name}, s.Aliases...) {
			f := fs.VarPF(v, name, "", s.usage())
			if s.bare {
				f.NoOptDefVal = "yes"
			}
			f.Hidden = s.NoEffect != "" || s.Hidden || name != s.Name && name != "data-dir"
		}
	}
}

// ApplyFlags overrides the file with the flags, and with secrets from the environment. Explicit flags take precedence
// over a shorthand, and the files of config-dir over everything. On error nothing changes.
func (c *Config) ApplyFlags(fs *pflag.FlagSet) ([]Warning, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.newLoader(c.values())
	files, err := l.applyOverrides(fs)
	if err != nil {
		return nil, err
	}
	c.commit(l.vals)
	c.noteConfigured(l)
	c.dirFiles = files
	c.start.flags = fs
	c.start.vals = l.vals
	return l.warnings, nil
}

// applyOverrides loads the flags, the environment and config-dir, whose files it returns.
func (l *loader) applyOverrides(fs *pflag.FlagSet) (map[string]string, error) {
	for _, shorthand := range []bool{true, false} {
		for i, s := range table {
			if (s.expand != nil) != shorthand {
				continue
			}
			if err := l.applyFlag(fs, ref{i, s.Name}); err != nil {
				return nil, err
			}
		}
	}
	return l.applyDir()
}

func (l *loader) applyFlag(fs *pflag.FlagSet, r ref) error {
	s := table[r.index]
	f := fs.Lookup(s.Name)
	if f == nil {
		return nil
	}
	given, ok := f.Value.(*flagValue)
	if !ok {
		return nil
	}
	words := given.raw
	l.origin = fromFlag
	if s.Sensitive && len(words) == 0 && l.vals[r.index].origin != fromFlag {
		var err error
		if words, err = s.readEnvironment(); err != nil {
			return err
		}
		l.origin = fromEnvironment
	}
	for _, raw := range words {
		if err := l.assign(r, []string{raw}); err != nil {
			return fmt.Errorf("%w: %s", ErrInvalidValue, s.explain(s.Name, []string{raw}, err))
		}
	}
	if len(given.raw) > 0 && s.NoEffect != "" {
		l.warnings = append(l.warnings, Warning{Name: s.Name, Reason: s.NoEffect})
	}
	return nil
}

// flagValue collects the arguments given for one setting under any of its names.
type flagValue struct {
	s   *Setting
	raw []string
}

// Set checks the value at once, so that the error names the flag as the user wrote it.
func (f *flagValue) Set(raw string) error {
	if f.s.Kind == Bool {
		switch strings.ToLower(raw) {
		case "true":
			raw = "yes"
		case "false":
			raw = "no"
		}
	}
	if err := f.check(raw); err != nil && !f.s.unquotable { // pflag would quote it. Loading reports it instead.
		return errors.New("it takes " + f.s.Expects())
	}
	if !f.s.accumulate && !f.s.merge {
		f.raw = nil
	}
	f.raw = append(f.raw, raw)
	return nil
}

func (f *flagValue) check(raw string) error {
	if f.s.expand != nil {
		_, err := f.s.expand(raw)
		return err
	}
	_, err := f.s.parse(nil, []string{raw})
	return err
}

// String returns the default until the flag is set, which is how the help text gets it.
func (f *flagValue) String() string {
	switch {
	case f.s == nil: // pflag calls String on the zero value.
		return ""
	case len(f.raw) == 0:
		return f.s.Default
	case f.s.Sensitive || f.s.unquotable:
		return masked
	}
	return strings.Join(f.raw, " ")
}

// Type returns the placeholder for the value in the help text.
func (f *flagValue) Type() string {
	switch f.s.Kind {
	case Bool:
		return "yes|no"
	case Int:
		return cmp.Or(f.s.Unit, "int")
	case Memory, Percent:
		return "bytes"
	case Enum:
		return strings.Join(f.s.Enum, "|")
	default:
		return "string"
	}
}

func (s *Setting) usage() string {
	if s.NoEffect != "" {
		return s.Doc + " (no effect: " + s.NoEffect + ")"
	}
	return s.Doc
}
