package revert

import (
	"context"

	"github.com/redoubtdb/redoubt/internal/base/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/tools/content"
	"github.com/redoubtdb/redoubt/internal/tools/importer"
	"github.com/redoubtdb/redoubt/internal/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/tools/seriesrules"
)

// surveyRules finds the compaction rules that the writes end, since a DUMP has none. It includes the keys of an earlier
// run, which may have been cut off before it could create them again.
func (r *run) surveyRules(ctx context.Context) error {
	r.rules = safeguard.NewRules(r.admin)
	old := content.OnMachine(r.window.Before)
	for _, c := range r.changes {
		if c.state == conflict || c.before.Type != seriesinfo.TypeName && c.after.Type != seriesinfo.TypeName {
			continue
		}
		key := importer.Key{DB: c.DB, Name: c.Name}
		if c.later.writtenAt == 0 { // Otherwise a rule may have been deleted on purpose, and is only named.
			r.rules.Writes(key)
		}
		others, err := r.noteLinks(old, key)
		for i := 0; i < len(others) && err == nil; i++ {
			_, err = r.noteLinks(old, importer.Key{DB: c.DB, Name: others[i]})
		}
		if err != nil {
			return err
		}
	}
	err := r.rules.Survey(ctx)
	for _, rule := range r.rules.Endangered() {
		r.ui.Warnf("%s will end", rule)
	}
	return err
}

// noteLinks records the rules that a key had before the window, and returns their other ends.
func (r *run) noteLinks(old content.Server, key importer.Key) (others []string, _ error) {
	replies, err := old.Pipeline(key.DB, [][]string{{"TS.INFO", key.Name}})
	if err != nil || replies[0].IsError() { // It was no series, or is not among the chosen keys.
		return nil, err
	}
	links, err := seriesrules.ParseLinks(replies[0])
	r.rules.Had(key, links)
	for _, rule := range links.Rules {
		others = append(others, rule.Destination)
	}
	if links.Source != nil {
		others = append(others, *links.Source)
	}
	return others, err
}
