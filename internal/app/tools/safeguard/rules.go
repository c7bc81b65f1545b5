package safeguard

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Rules looks after the compaction rules of time series. A rule needs both its ends (ADR 69), so it ends without an
// error if a restore writes only one of them.
type Rules struct {
	admin *clusterclient.Admin
	// old has the links of the chosen keys at the moment, and before those in the cluster at the time of Survey.
	old, before linksByKey
	restored    map[clusterclient.Key]bool
}

type linksByKey map[clusterclient.Key]seriesinfo.Links

// rule is known by its ends.
type rule struct {
	db                  int
	source, destination string
}

func (u rule) from() clusterclient.Key { return clusterclient.Key{DB: u.db, Name: u.source} }
func (u rule) to() clusterclient.Key   { return clusterclient.Key{DB: u.db, Name: u.destination} }

func (u rule) String() string {
	return fmt.Sprintf("database %d: the rule from %.100q to %.100q", u.db, u.source, u.destination)
}

func (u rule) compare(o rule) int {
	return cmp.Or(cmp.Compare(u.db, o.db), cmp.Compare(u.source, o.source), cmp.Compare(u.destination, o.destination))
}

// creation returns the command that creates a rule, or nil if its source does not have it.
func (l linksByKey) creation(u rule) []string {
	for _, r := range l[u.from()].Rules {
		if r.Destination == u.destination {
			return []string{
				"TS.CREATERULE", u.source, u.destination, "AGGREGATION", r.Aggregation,
				strconv.FormatInt(r.Duration, 10), strconv.FormatInt(r.Alignment, 10),
			}
		}
	}
	return nil
}

func (l linksByKey) namesSource(u rule) bool {
	source := l[u.to()].Source
	return source != nil && *source == u.source
}

// rules returns those that a key names, unless the other end is known and disagrees.
func (l linksByKey) rules() (all []rule) {
	for key, links := range l {
		for _, r := range links.Rules {
			u := rule{key.DB, key.Name, r.Destination}
			if _, known := l[u.to()]; !known || l.namesSource(u) {
				all = append(all, u)
			}
		}
		if links.Source != nil {
			u := rule{key.DB, *links.Source, key.Name}
			if _, known := l[u.from()]; !known {
				all = append(all, u)
			}
		}
	}
	return all
}

// NewRules returns Rules without keys.
func NewRules(a *clusterclient.Admin) *Rules {
	return &Rules{admin: a, old: linksByKey{}, restored: map[clusterclient.Key]bool{}}
}

// Had notes the links of a chosen key at the moment, whether or not it gets its old value.
func (r *Rules) Had(key clusterclient.Key, links seriesinfo.Links) { r.old[key] = links }

// Writes notes that a key which is or was a series gets its old value.
func (r *Rules) Writes(key clusterclient.Key) { r.restored[key] = true }

// Survey finds the cluster's rules that the writes may end. It must precede them.
func (r *Rules) Survey(ctx context.Context) (err error) {
	r.before, err = r.read(ctx, slices.Collect(maps.Keys(r.restored)))
	return err
}

// Endangered describes the rules of Survey that the moment does not have.
func (r *Rules) Endangered() (rules []string) {
	for _, u := range slices.SortedFunc(slices.Values(r.before.rules()), rule.compare) {
		if r.old.creation(u) == nil && !r.old.namesSource(u) {
			rules = append(rules, u.String())
		}
	}
	return rules
}

func (r *Rules) read(ctx context.Context, keys []clusterclient.Key) (linksByKey, error) {
	slices.SortFunc(keys, func(a, b clusterclient.Key) int { return cmp.Compare(a.DB, b.DB) })
	questions := make([]clusterclient.Question, len(keys))
	for i, key := range keys {
		questions[i] = clusterclient.Question{Key: key, Words: []string{"TS.INFO", key.Name}}
	}
	replies, err := clusterclient.Ask(ctx, r.admin, questions)
	found := linksByKey{}
	for i := 0; i < len(replies) && err == nil; i++ {
		found[keys[i]], err = seriesrules.ParseLinks(replies[i])
	}
	return found, err
}

// ended returns the rules of the moment and of Survey that are not in force. It leaves out those that shards cannot
// have, which the plan has named.
func (r *Rules) ended(ctx context.Context) ([]rule, error) {
	all := slices.Concat(r.old.rules(), r.before.rules())
	if len(all) == 0 {
		return nil, nil
	}
	slices.SortFunc(all, rule.compare)
	all = slices.Compact(all)
	shards, err := clusterclient.FetchSlotMap(ctx, r.admin)
	if err != nil {
		return nil, err
	}
	var sources []clusterclient.Key
	for _, u := range all {
		sources = append(sources, u.from())
	}
	now, err := r.read(ctx, slices.Compact(sources))
	return slices.DeleteFunc(all, func(u rule) bool {
		return now.creation(u) != nil || shards.Sharded() && seriesrules.Crosses(u.source, u.destination)
	}), err
}

// Mend follows the writes. It creates a rule again if the moment has both its ends and one of them was restored. It
// names every other rule that has ended, and counts those of restored keys.
func (r *Rules) Mend(ctx context.Context, ui *terminal.UI) (lost int, _ error) {
	ended, err := r.ended(ctx)
	if err != nil {
		return 0, err
	}
	var tried []rule
	var creations []clusterclient.Question
	for _, u := range ended {
		words := r.old.creation(u)
		restored := r.restored[u.from()] || r.restored[u.to()]
		if words != nil && r.old.namesSource(u) && restored {
			tried = append(tried, u)
			creations = append(creations, clusterclient.Question{Key: u.from(), Words: words})
		} else {
			ui.Warnf("%s is not in force; %s creates it", u.String(), r.remedy(u))
			if restored {
				lost++
			}
		}
	}
	replies, err := clusterclient.Ask(ctx, r.admin, creations)
	for i, reply := range replies {
		if u := tried[i]; reply.IsError() {
			ui.Warnf("%s could not be created again by %s: %s", u.String(), r.remedy(u), reply.Str)
			lost++
		} else {
			ui.Printf("%s is in force again, for samples from now on", u.String())
		}
	}
	return lost, err
}

func (r *Rules) remedy(u rule) string {
	words := r.old.creation(u)
	if words == nil {
		words = r.before.creation(u)
	}
	for i, word := range words {
		words[i] = splitargs.Readable(word)
	}
	return cmp.Or(strings.Join(words, " "), "TS.CREATERULE")
}
