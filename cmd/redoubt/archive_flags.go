package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
)

func locationFlags(l *pitr.Location, f *pflag.FlagSet) {
	f.StringArrayVar(&l.Identities, "identity", nil, "`file` with the private key of an encrypted archive; repeatable")
	f.StringVar(&l.Cluster, "cluster", "", "`id` of the cluster, if several share the archive")
	f.StringVar(&l.Shard, "shard", "", "read only the history of the shard with this `id`")
	f.BoolVar(&l.Versions, "versions", false, "read what a bucket with versioning has kept of deleted or overwritten objects")
	f.StringArrayVar(&l.Timelines, "timeline", nil,
		"`id` of a timeline to follow, in place of the one that was live at the moment; one for each shard at most")
}

func selectionFlags(s *pitr.Selection, f *pflag.FlagSet) {
	s.Version = version
	f.Var(notEmpty{&s.Time}, "to-time",
		"the `time` to go to, such as 2026-12-17T20:01:47Z, \"2026-12-17 21:01\" in local time, or \"10m ago\"")
	f.Var(notEmpty{&s.Before}, "before", "go to just before the command at this `position`, such as 1234.2, or before the last command of a name, such as FLUSHALL")
	f.StringArrayVar(&s.Keys, "keys", nil, "take only the keys that match this `pattern`, as in KEYS; repeatable")
	f.IntSliceVar(&s.Databases, "db", nil, "take only the keys of these databases, given by `number`")
}

// lossFlags gives a command the flags that accept losses.
func lossFlags(cmd *cobra.Command, accepted *safeguard.Accepted, losses ...safeguard.Loss) {
	for _, l := range losses {
		cmd.Flags().BoolVar(&accepted[l], l.Flag(), false, l.Usage())
	}
}

// gapsFlag gives a command that searches its flag, and returns the check of a result.
func gapsFlag(cmd *cobra.Command) (check func(incomplete bool) error) {
	accepted := new(safeguard.Accepted)
	lossFlags(cmd, accepted, safeguard.Gaps)
	return func(incomplete bool) error {
		if incomplete && !accepted[safeguard.Gaps] {
			return safeguard.Gaps.Refusal("the list may be incomplete, because a part of that time could not be searched")
		}
		return nil
	}
}

// notEmpty is a flag that refuses the empty string. An unset shell variable must not stand for the newest moment.
type notEmpty struct{ to *string }

func (v notEmpty) String() string { return *v.to }
func (v notEmpty) Type() string   { return "string" }

func (v notEmpty) Set(text string) error {
	*v.to = text
	if strings.TrimSpace(text) == "" {
		return errors.New("it is empty")
	}
	return nil
}

// archiveOnly annotates the flags that mean nothing without --archive.
const archiveOnly = "archive-only"

// archiveFlags gives a command --archive, and the flags that go with it. more adds others of that kind.
func archiveFlags(cmd *cobra.Command, r *pitr.Request, more func(*pflag.FlagSet)) {
	cmd.Flags().Var(notEmpty{&r.URL}, "archive",
		"take a moment from the archive at this `URL`, or from a node's data directory")
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	locationFlags(&r.Location, f)
	selectionFlags(&r.Selection, f)
	f.BoolVar(&r.ShiftDeadlines, "shift-deadlines", false, "give each key the time to live that it had at the moment")
	f.BoolVar(&r.DryRun, "dry-run", false, "show the plan, but change nothing")
	more(f)
	f.VisitAll(func(f *pflag.Flag) { f.Annotations = map[string][]string{archiveOnly: nil} })
	cmd.Flags().AddFlagSet(f)
}

// alsoForFile lets flags of archiveFlags apply to a backup too.
func alsoForFile(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		cmd.Flag(name).Annotations = nil
	}
}

// needsArchive refuses the flags of archiveFlags. To ignore --dry-run or --keys would replace all data.
func needsArchive(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if _, only := f.Annotations[archiveOnly]; only {
			err = fmt.Errorf("--%s needs --archive", f.Name)
		}
	})
	return err
}

// showResult prints the JSON of a command that has printed its text on the way.
func showResult(cmd *cobra.Command, result any, err error) error {
	if err != nil {
		return err
	}
	return show(cmd, result, func(io.Writer) error { return nil })
}
