package allshards

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/definitions"
)

// Catalog holds the definitions of a shard, as the commands of FT._DUMP: the name of a command, that of an index or an
// alias, and then the arguments of the index or the index of the alias. Synonyms and dictionaries follow those. Feeds
// are calls of FEED _APPLY.
type Catalog [][][]byte

// NewCatalog takes the result of fsm.Machine.IndexCommands, and the commands that define the feeds.
func NewCatalog(commands [][]string) (c Catalog) {
	for _, words := range commands {
		c = append(c, call(words...))
	}
	return c
}

func call(words ...string) (args [][]byte) {
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}

// split separates the synonyms and dictionaries from the indexes and aliases.
func (c Catalog) split() (rest Catalog, _ definitions.Vocabulary) {
	var lists [][]string
	for _, d := range c {
		if len(d) == 0 || !definitions.IsVocabulary(string(d[0])) {
			rest = append(rest, d)
			continue
		}
		words := make([]string, len(d))
		for i, word := range d {
			words[i] = string(word)
		}
		lists = append(lists, words)
	}
	return rest, definitions.ParseVocabulary(lists)
}

func isAlias(definition [][]byte) bool { return command.IsWord(definition[0], "ft._aliasaddifnx") }

// byName leaves out what is malformed.
func (c Catalog) byName() map[string][][]byte {
	all := make(map[string][][]byte, len(c))
	for _, d := range c {
		if len(d) > 2 {
			all[string(d[1])] = d
		}
	}
	return all
}

// Follow makes this shard's definitions of what a call names equal to those of the shard c.Follow.
func (d *Definer) Follow(ctx context.Context, c Call) (Answer, error) {
	_, args, _ := acl.CutUser(c.Args)
	if isFeed(args) {
		return d.copy(ctx, c.Follow, concerning{search: nothing, feeds: only(args[2])})
	}
	dropped := false
	if command.IsWord(args[0], "ft.dropindex") { // With DD it deletes keys, which needs the definition.
		refusal, err := d.shards.Apply(c.DB, c.Args)
		if err != nil || refusal != "" && refusal != command.ErrUnknownIndex {
			return refusing(refusal), err
		}
		dropped = refusal == ""
	}
	if command.IsWord(args[0], "ft.synupdate") {
		// What SKIPINITIALSCAN leaves out depends on each shard's own versions of keys, so it cannot be copied. If this
		// is refused or comes too late, the copy corrects it.
		if _, err := d.shards.Apply(0, append(call("FT._SYNUPDATE"), args[1:]...)); err != nil {
			return Answer{}, err
		}
	}
	a, err := d.copy(ctx, c.Follow, concerning{search: only(args[1]), feeds: nothing})
	a.Unchanged = a.Unchanged && !dropped
	return a, err
}

// adoptWaitMax is how long Adopt waits for the First.
const adoptWaitMax = time.Second

// Adopt replaces all definitions of a new shard by those of the cluster. It takes them from the inviter if the First
// does not answer, for then no change can begin either.
func (d *Definer) Adopt(ctx context.Context, inviter string) error {
	var a Answer
	everything, err := concerning{search: anything, feeds: anything}, errNoTable
	if table := d.shards.RoutingTable(); table != nil && First(table) != table.Self && First(table) != inviter {
		limited, cancel := context.WithTimeout(ctx, adoptWaitMax)
		defer cancel()
		a, err = d.copy(limited, First(table), everything)
	}
	if err != nil {
		a, err = d.copy(ctx, inviter, everything)
	}
	if len(a.Refusal) > 0 {
		return errors.New(string(a.Refusal))
	}
	return err
}

// concerning selects the names that are copied.
type concerning struct{ search, feeds func(name string) bool }

func nothing(string) bool  { return false }
func anything(string) bool { return true }

func only(name []byte) func(string) bool {
	return func(other string) bool { return other == string(name) }
}

// copy applies the differences from another shard. It looks again afterwards, because this node may have lost and won
// its leadership meanwhile, and another may have applied newer definitions.
func (d *Definer) copy(ctx context.Context, from string, concerns concerning) (Answer, error) {
	select {
	case d.following <- struct{}{}:
		defer func() { <-d.following }()
	case <-ctx.Done():
		return Answer{}, ctx.Err()
	}
	const roundsMax = 4
	for round := range roundsMax {
		table := d.shards.RoutingTable()
		if table == nil {
			return Answer{}, errNoTable
		}
		have, err := d.shards.Catalog(ctx, table.Self)
		if err != nil {
			return Answer{}, err
		}
		want, err := d.shards.Catalog(ctx, from)
		if err != nil {
			return Answer{}, err
		}
		have, ourFeeds := have.cutFeeds()
		want, theirFeeds := want.cutFeeds()
		calls := append(differences(have, want, concerns.search, round == 0),
			feedDifferences(ourFeeds, theirFeeds, concerns.feeds)...)
		if len(calls) == 0 {
			return Answer{Unchanged: round == 0}, nil
		}
		// What looks like further fields may be options of the last one, so a refusal in the first round is not final.
		if refusal, err := d.shards.Apply(0, calls...); err != nil || refusal != "" && round > 0 {
			return refusing(refusal), err
		}
	}
	return Answer{}, errors.New("the definitions keep changing")
}

// differences returns the calls that make have equal to want in the names concerned, in the indexes that those are
// aliases of, and in the aliases and synonyms of all these indexes. With mayAlter, further arguments of an index are
// taken for fields.
func differences(have, want Catalog, concerns func(name string) bool, mayAlter bool) [][][]byte {
	have, ourWords := have.split()
	want, theirWords := want.split()
	ours, theirs := have.byName(), want.byName()
	names := map[string]bool{}
	for name, d := range theirs {
		if concerns(name) && isAlias(d) {
			names[string(d[2])] = true
		}
	}
	inScope := func(name string) bool { return names[name] || concerns(name) }
	for _, all := range []map[string][][]byte{ours, theirs} {
		for name, d := range all {
			if isAlias(d) && inScope(string(d[2])) {
				names[name] = true
			}
		}
	}
	var removals, additions [][][]byte
	dropped := map[string]bool{}
	for _, d := range have {
		if len(d) < 3 || !inScope(string(d[1])) {
			continue
		}
		target := theirs[string(d[1])]
		if ourWords.HasMoreSynonyms(string(d[1]), theirWords) { // It is an earlier index of the same name.
			target = nil
			delete(ours, string(d[1]))
		}
		switch {
		case equal(d, target):
		case isAlias(d):
			removals = append(removals, append(call("FT._ALIASDELIFX"), d[1]))
		case len(target) > len(d) && equal(d, target[:len(d)]) && mayAlter:
			// Unlike a new index, this keeps what SKIPINITIALSCAN has let in.
			additions = append(additions, slices.Concat(call("FT._ALTERIFNX", string(d[1]), "SCHEMA", "ADD"), target[len(d):]))
			ours[string(d[1])] = target
		default:
			removals, dropped[string(d[1])] = append(removals, append(call("FT._DROPINDEXIFX"), d[1])), true
			ourWords.ForgetSynonyms(string(d[1]))
		}
	}
	for _, d := range want { // Indexes come before aliases.
		if len(d) > 2 && inScope(string(d[1])) && (!equal(d, ours[string(d[1])]) || isAlias(d) && dropped[string(d[2])]) {
			additions = append(additions, d)
		}
	}
	return slices.Concat(removals, additions, NewCatalog(ourWords.AddSynonyms(theirWords, inScope)),
		NewCatalog(ourWords.EqualDictionaries(theirWords, concerns)))
}

func equal(a, b [][]byte) bool { return slices.EqualFunc(a, b, bytes.Equal) }
