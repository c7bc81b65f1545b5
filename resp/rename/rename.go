// Package rename implements the setting rename-command. Renaming is local to a node: the server restores a command's
// original name before it looks it up, so the log holds only original names. Any goroutine may use a Map.
package rename

import (
	"errors"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// Map holds the result of a node's rename-command lines. It is immutable.
type Map struct {
	original map[string][]byte // original names, by the name that clients use
	Hidden   map[string]bool   // original names that clients cannot use
	// Rules denies the renamed commands to scripts, which know only original names: " -config -flushall".
	Rules string
}

// Parse applies the lines in order. It returns nil if there are none.
func Parse(cfg *config.Config, table *command.Table) (*Map, error) {
	lines := cfg.Renames()
	if len(lines) == 0 {
		return nil, nil
	}
	r := &Map{original: map[string][]byte{}, Hidden: map[string]bool{}}
	for _, l := range lines {
		if err := r.rename(strings.ToLower(l.Args[0]), strings.ToLower(l.Args[1]), table); err != nil {
			return nil, &config.FileError{File: l.File, Line: l.Line, Text: err.Error(), Err: config.ErrInvalidValue}
		}
	}
	return r, nil
}

func (r *Map) rename(from, to string, table *command.Table) error {
	spec := r.find(from, table)
	switch {
	case spec == nil && to == "": // Disabling a command of another Redis version is harmless.
		return nil
	case spec == nil:
		return errors.New("there is no such command")
	case to != "" && r.find(to, table) != nil:
		return errors.New("a command already has the new name")
	}
	delete(r.original, from)
	if from == spec.Name {
		r.Hidden[from] = true
		r.Rules += " -" + from
	}
	if to != "" {
		r.original[to] = []byte(spec.Name)
	}
	return nil
}

func (r *Map) find(name string, table *command.Table) *command.Spec {
	if own := r.original[name]; own != nil {
		return table.Get(string(own))
	}
	if spec := table.Get(name); spec != nil && spec.Parent == nil && !r.Hidden[name] {
		return spec
	}
	return nil
}

// Apply replaces args[0] by the command's original name. It returns false if that name is disabled. Calling it twice on
// the same args is safe.
func (r *Map) Apply(args [][]byte) bool {
	if len(args[0]) == 0 {
		return false
	}
	for _, own := range r.original {
		if &own[0] == &args[0][0] {
			return true // The name has been replaced already.
		}
	}
	name := strings.ToLower(string(args[0]))
	if own := r.original[name]; own != nil {
		args[0] = own
		return true
	}
	return !r.Hidden[name]
}
