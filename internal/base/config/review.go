package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// ReviewName is the name under which CONFIG GET returns a Review as JSON. It is no setting, so no pattern matches it.
const ReviewName = "config-review"

// Review is a running node's judgement of what it would read at its next start (ADR 91). It quotes no line of a file,
// because a typing error can put a secret anywhere. Each list has at most problemsMax entries.
type Review struct {
	// Errors would keep any version from starting.
	Errors []string `json:"errors,omitempty"`
	// Doubts are about names and choices that another version may know, and about what could not be judged.
	Doubts []string `json:"doubts,omitempty"`
	// Reverts describe the changes at run time that a restart would undo.
	Reverts []string `json:"reverts,omitempty"`
	// Edits describe the changes of the files that wait for a restart.
	Edits []string `json:"edits,omitempty"`
	// WeakSecrets names the settings whose present secret is easy to guess.
	WeakSecrets []string `json:"weak_secrets,omitempty"`
}

// AddError adds to Errors.
func (r *Review) AddError(format string, args ...any) { addLimited(&r.Errors, format, args...) }

// AddDoubt adds to Doubts.
func (r *Review) AddDoubt(format string, args ...any) { addLimited(&r.Doubts, format, args...) }

func addLimited(list *[]string, format string, args ...any) {
	if len(*list) < problemsMax {
		*list = append(*list, fmt.Sprintf(format, args...))
	}
}

// start is how the settings were first loaded. It does not change after ApplyFlags.
type start struct {
	flags *pflag.FlagSet
	vals  []*value
	piped bool // the file cannot be read again
}

// Review reads the files again, under the flags and the environment of this process, and changes nothing. It also
// returns the settings of the next start for further checks, or nil if they are invalid or not all known.
func (c *Config) Review() (r *Review, next *Config) {
	r = &Review{WeakSecrets: c.weakSecrets()}
	file := c.File()
	if c.standIn || c.start.flags == nil || c.start.piped || file != "" && isStream(file) {
		r.AddDoubt("it cannot read its configuration a second time, so that was not checked")
		return r, nil
	}
	next, complete := loadForReview(file, c.start.flags, r)
	if len(r.Errors) > 0 {
		return r, nil
	}
	c.reviewChanges(next, r)
	if !complete {
		r.AddDoubt("a pipe or an unknown choice was skipped, so the settings were not checked against each other")
		return r, nil
	}
	if err := next.Validate(); err != nil {
		r.AddError("%v", err)
		return r, nil
	}
	return r, next
}

// loadForReview takes the steps of ParseFile and ApplyFlags, but goes on after an error.
func loadForReview(file string, flags *pflag.FlagSet, r *Review) (next *Config, complete bool) {
	next = New()
	l := next.newLoader(next.values())
	l.review = r
	l.skipsStreams = true
	if file != "" {
		data, err := readFile(file)
		if err != nil {
			r.AddError("%v", err)
		}
		l.parse(file, data, 0)
	}
	for _, err := range l.problems {
		r.AddError("%v", err)
	}
	clear(l.seen) // A flag replaces the file's lines instead of adding to them.
	if _, err := l.applyOverrides(flags); err != nil {
		r.AddError("%v", err)
	}
	next.commit(l.vals)
	next.directives = l.directives
	next.renames = l.renames
	return next, !l.incomplete
}

// reviewName judges a directive that is not in the table.
func (l *loader) reviewName(place, name string) {
	hint := ""
	if near := nearest(name); near != "" {
		hint = fmt.Sprintf(" (did you mean %s?)", near)
	}
	switch why, wrong := classifyUnknown(name, ""); {
	case strings.ContainsFunc(name, isForeignToNames):
		l.review.AddError("%s: a line consists of a name, a space and a value%s", place, hint)
	case wrong != "":
		l.review.AddDoubt("%s: the name is unknown%s, and the running version would not start with it", place, hint)
	case why == whyUnknown:
		l.review.AddDoubt("%s: the name is unknown, and the running version would ignore it", place)
	}
}

// reviewValue judges a value that a setting has rejected.
func (l *loader) reviewValue(place string, s *Setting, err error) {
	switch {
	case errors.Is(err, s.notInEnum()):
		l.incomplete = true
		l.review.AddDoubt("%s: the running version would not start, because its '%s' takes %s", place, s.Name, s.Expects())
	case errors.Is(err, wrongArity) && !s.multi():
		l.review.AddError("%s: '%s' takes one value", place, s.Name)
	default:
		l.review.AddError("%s: '%s' takes %s", place, s.Name, s.Expects())
	}
}

func (c *Config) reviewChanges(next *Config, r *Review) {
	for i, s := range table {
		now, then := c.cells[i].givenValue(), next.cells[i].givenValue()
		if c.cells[i].kept.Load() != nil {
			c.reviewKept(i, then, r)
			continue
		}
		if s.Name == keptsettings.Password && c.keepsPassword.Load() { // No restart undoes CONFIG SET then.
			if then.text != c.ConfiguredPassword() && then.text != now.text {
				addLimited(&r.Edits, "a restart would change requirepass, because its configuration was edited")
			}
			continue
		}
		if now.text == then.text || s.NoEffect != "" || s.oneStart || now.origin == fromStream {
			continue
		}
		values := ""
		if s.Kind != Text && s.Kind != Words && s.Kind != Special { // Only free text can hold a secret.
			values = fmt.Sprintf(" from %s to %s", s.fileText(now), s.fileText(then))
		}
		if now == c.start.vals[i] {
			addLimited(&r.Edits, "a restart would change %s%s, because its configuration was edited", s.Name, values)
		} else {
			addLimited(&r.Reverts, "a restart would change %s back%s; to keep it, %s", s.Name, values, then.origin.remedy())
		}
	}
}

// reviewKept judges the value that the next start would read for a setting that the cluster keeps. No restart undoes
// the kept value, and a deleted line changes only a value that it has.
func (c *Config) reviewKept(index int, then *value, r *Review) {
	was, kept := exportConfigured(index, c.cells[index].configured.Load()), c.cells[index].inEffect().export()
	next := exportConfigured(index, then)
	isDeletion := next.Default || next.Uncovers(was)
	if !next.SameLine(was) && !next.Same(kept) && (!isDeletion || was.Same(kept)) {
		addLimited(&r.Edits, "a restart of most voters would change %s for the cluster, because its configuration was edited",
			table[index].Name)
	}
}

// remedy says how to replace a value of this origin for the next start.
func (o origin) remedy() string {
	switch o {
	case fromFlag:
		return "change the node's flag"
	case fromEnvironment:
		return "change the node's environment or config-dir"
	}
	return "put it into the node's file, as CONFIG REWRITE does"
}
