package config

import (
	"errors"
	"fmt"
	"strings"
)

// The kinds of errors. FileError and SetError wrap one of them.
var (
	ErrSyntax       = errors.New("config: syntax error")
	ErrUnknown      = errors.New("config: unknown setting")
	ErrUnsupported  = errors.New("config: directive not supported")
	ErrInvalidValue = errors.New("config: invalid value")
	ErrLimit        = errors.New("config: a limit is exceeded")
	ErrImmutable    = errors.New("config: the setting cannot be changed at run time")
	ErrProtected    = errors.New("config: the setting is protected")
	ErrDuplicate    = errors.New("config: the setting is named twice")
	ErrApply        = errors.New("config: the change could not be carried out")
	ErrConflict     = errors.New("config: settings contradict each other")
	// ErrNoFile is the answer to CONFIG REWRITE of a server that was started without a file. Its text is the reply.
	ErrNoFile = errors.New("ERR The server is running without a config file")
)

// FileError describes an invalid line of a configuration file. It wraps one of the errors above, or the file system
// error of an unreadable include.
type FileError struct {
	File string
	Line int // from 1
	Text string
	Err  error
}

// Error returns "file:line: text".
func (e *FileError) Error() string { return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Text) }

// Unwrap returns the kind.
func (e *FileError) Unwrap() error { return e.Err }

// errorList prints one error per line.
type errorList []error

func (e errorList) Error() string {
	text := fmt.Sprintf("the configuration has %d errors:", len(e))
	for _, err := range e {
		text += "\n  " + err.Error()
	}
	return text
}

// Unwrap returns the errors.
func (e errorList) Unwrap() []error { return e }

// JoinErrors combines the non-nil errors into one flat list. It returns nil if there are none.
func JoinErrors(errs ...error) error {
	var all errorList
	for _, err := range errs {
		if list, ok := err.(errorList); ok {
			all = append(all, list...)
		} else if err != nil {
			all = append(all, err)
		}
	}
	switch len(all) {
	case 0:
		return nil
	case 1:
		return all[0]
	}
	return all
}

// SetError is a refused CONFIG SET. Nothing was changed.
type SetError struct {
	Text string // the reply, with its code
	Err  error  // the kind; ErrApply is joined with the errors of the hook and of the rollback
}

// Error returns the reply.
func (e *SetError) Error() string { return e.Text }

// Unwrap returns the kind.
func (e *SetError) Unwrap() error { return e.Err }

// Warning names a directive that was accepted but has no effect.
type Warning struct {
	File   string // empty for a flag
	Line   int    // from 1; 0 for a flag
	Name   string
	Reason string
	// Default is set if the directive only restates the default, which makes it not worth logging.
	Default bool
}

// String formats the warning as one line.
func (w Warning) String() string {
	if w.File == "" {
		return fmt.Sprintf("--%s has no effect here: %s", w.Name, w.Reason)
	}
	return fmt.Sprintf("%s:%d: '%s' has no effect here: %s", w.File, w.Line, w.Name, w.Reason)
}

const summaryNamesMax = 8

// Summary returns one log line that names the ignored directives with non-default values, or "".
func Summary(warnings []Warning) string {
	var names []string
	for _, w := range warnings {
		switch {
		case w.Default:
		case w.File == "":
			names = append(names, w.Name)
		default:
			names = append(names, fmt.Sprintf("%s (%s:%d)", w.Name, w.File, w.Line))
		}
	}
	if len(names) == 0 {
		return ""
	}
	list := strings.Join(names[:min(len(names), summaryNamesMax)], ", ")
	if more := len(names) - summaryNamesMax; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return "settings without effect here: " + list + "; run --check-config for the reasons"
}

// badValue is the reason for rejecting a value, worded as in Redis's CONFIG SET.
type badValue string

func (b badValue) Error() string { return string(b) }

func (b badValue) Is(target error) bool { return target == ErrInvalidValue }
