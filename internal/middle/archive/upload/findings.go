package upload

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// findings are what the last round has seen. Each round replaces them, so a warning lasts as long as its cause.
type findings struct {
	listed  int64 // the log time of the last listing that worked
	objects int
	// listErr, readErr and tidyErr say at which step the round has failed.
	listErr, readErr, tidyErr error
	damage                    []error // by name
	// waiting is set while nothing may be deleted. rival is the run that is the reason, if one is known.
	waiting bool
	rival   string
	// forked is set if readers have to choose a timeline. exposed is set if the run is encrypted and another one is not.
	forked, exposed    bool
	drill, passedDrill archive.Drill
	predecessors       []offer
	// searched is set once a round has looked for predecessors.
	searched bool
}

// summarize sets the findings that follow from a listing.
func (k *keeper) summarize(f *findings, s *archive.Shard, head *archive.Run) {
	f.listed, f.objects = k.node.LogTime(), s.Objects+len(s.Signs)
	f.rival, f.forked = k.watch.rival, s.Rival() != nil
	f.exposed = head.Key != "" && slices.ContainsFunc(s.Runs, func(r *archive.Run) bool { return r.Key == "" })
	f.drill, f.passedDrill = s.LastDrills()
	f.damage = nil
	for _, name := range slices.Sorted(maps.Keys(k.damage)) {
		f.damage = append(f.damage, k.damage[name])
	}
}

// describe adds the findings to a status that has its retention, and returns the warnings.
func (f *findings) describe(s *Status) (warnings []string) {
	s.Evidence.Listed, s.Evidence.Unlisted, s.Evidence.Drill = f.listed, f.listErr != nil, f.passedDrill
	if !f.drill.Passed {
		s.Evidence.DrillFailed = f.drill.At
	}
	if len(f.damage) > 0 {
		warnings = append(warnings, f.describeDamage())
	}
	switch {
	case f.rival != "":
		warnings = append(warnings, fmt.Sprintf("two copies of this cluster write to it at the same time (the other is "+
			"run %s), so nothing is deleted: give the copy an archive-url of its own", f.rival))
	case f.waiting:
		s.Notes = append(s.Notes, "cleanup starts later, as usual under a new leader: it first checks that no other cluster "+
			"writes here")
	}
	if f.forked && f.rival == "" {
		s.Notes = append(s.Notes, archive.ErrRivals.Error()+", so a restore needs --timeline")
	}
	if f.exposed {
		s.Notes = append(s.Notes, "earlier objects are NOT encrypted; they stay until they expire")
	}
	switch {
	case f.listErr != nil:
		warnings = append(warnings, fmt.Sprintf("what it holds is unknown: %v", f.listErr))
	case f.readErr != nil:
		warnings = append(warnings, fmt.Sprintf("it cannot be checked, so nothing is deleted: %v", f.readErr))
	case s.Settings.Retention == 0 && errors.Is(f.tidyErr, archive.ErrRemove):
		s.Notes = append(s.Notes, "the store refuses to delete, so small segments are not merged")
	case f.tidyErr != nil:
		warnings = append(warnings, fmt.Sprintf("it cannot be tidied, so it grows: %v", f.tidyErr))
	}
	return warnings
}

func (f *findings) describeDamage() string {
	more := ""
	if n := len(f.damage) - 1; n > 0 {
		more = fmt.Sprintf(" (and %d more)", n)
	}
	return fmt.Sprintf("%v%s. The moments that are shown do without it; put it back from a copy, delete it, or let it "+
		"expire", f.damage[0], more)
}

// logChanges logs what a round has found for the first time.
func (u *Uploader) logChanges(was, now findings) {
	if len(now.damage) > len(was.damage) {
		u.log.Error("the archive has a damaged object", "err", now.damage[0], "objects", len(now.damage))
	}
	if now.rival != "" && was.rival == "" {
		u.log.Error("a copy of this cluster writes to its archive; nothing is deleted", "run", now.rival)
	}
	if err := errors.Join(now.listErr, now.readErr); err != nil && was.listErr == nil && was.readErr == nil {
		u.log.Warn("the archive cannot be checked", "err", err)
	}
	if now.tidyErr != nil && was.tidyErr == nil {
		u.log.Warn("the archive cannot be tidied", "err", now.tidyErr)
	}
	for _, note := range now.predecessors {
		if !slices.Contains(was.predecessors, note) {
			u.log.Warn(note.text)
		}
	}
}
