package pitr

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// plan shows what the restore would do, and makes every check. It changes nothing.
func (k *keyRestore) plan(ctx context.Context, e *Extract) (err error) {
	if k.result.Changes, err = k.compare(k.ui); err != nil {
		return err
	}
	switch {
	case k.request.OnlyMissing:
		k.result.Changes.print(k.ui, ", to come back", ", to be kept")
	case k.request.Beside.wanted():
		k.result.Changes.print(k.ui, "", "")
	default:
		k.result.Changes.print(k.ui, ", to come back", ", to change")
	}
	k.clock = e.clock
	if err := k.checkLivingKeys(k.those(k.wouldDelete)); err != nil {
		return err
	}
	if k.request.OnlyMissing && k.request.Beside.wanted() {
		if err := k.findEarlierRuns(ctx); err != nil {
			return err
		}
	}
	if err := k.findTakenNames(); err != nil {
		return err
	}
	if err := k.checkStreamState(); err != nil {
		return err
	}
	if err := k.checkPermissions(ctx); err != nil {
		return err
	}
	if err := k.surveyRules(ctx); err != nil {
		return err
	}
	if err := k.announceLabels(); err != nil {
		return err
	}
	if err := k.planIndexes(ctx, e); err != nil {
		return err
	}
	return k.planMemory(ctx)
}

// wouldDelete reports whether a key's old value, or one of its fields, would expire at once, and so delete what the
// cluster has under that name. It is false if the operator has accepted that.
func (k *keyRestore) wouldDelete(key *chosenKey) bool {
	return !k.request.onlyAdds() && !k.request.Accepted[safeguard.LivingKeys] &&
		key.deadline != 0 && key.deadline <= k.clock.At(time.Now())
}

// checkLivingKeys fails if the cluster has any of the keys whose old deadlines have passed.
func (k *keyRestore) checkLivingKeys(lapsed []*chosenKey) error {
	living := slices.DeleteFunc(lapsed, func(key *chosenKey) bool { return key.relation == keyMissing })
	if len(living) == 0 {
		return nil
	}
	return safeguard.LivingKeys.Refusal(fmt.Sprintf("the old deadlines of %s that the cluster has, such as %s, or of their "+
		"fields, have passed. --shift-deadlines gives them the time that they had left. Otherwise the old values would "+
		"expire at once, and so delete the present ones", terminal.Count(len(living), "key"), shownKey(living[0].Key)))
}

// checkStreamState fails if a stream would come back without its idempotent IDs, and so take a repeated message twice.
func (k *keyRestore) checkStreamState() error {
	for _, p := range k.passes() {
		for _, key := range k.toWrite(p) {
			if key.hasStreamState && key.large {
				return k.losef(safeguard.StreamState, "streams above 4 MiB, such as %s, lose their state of IDMP, XCFGSET and "+
					"XNACK, which a whole restore keeps", shownKey(key.Key))
			}
		}
	}
	return nil
}

// expected returns what a pass will make of a key, unless the cluster changes.
func (k *keyRestore) expected(p keyPass, key *chosenKey) stepResult {
	switch {
	case key.results[p] != stepOpen || !slices.Contains(k.passes(), p):
		return key.results[p]
	case key.lapsed:
		return stepOpen
	case p == passBack && k.request.OnlyMissing && key.relation != keyMissing:
		return stepExisted
	case p == passBeside && k.request.OnlyMissing && k.expected(passBack, key) != stepExisted:
		return stepOpen
	}
	return stepWritten
}

// toWrite returns the keys that a pass is expected to write.
func (k *keyRestore) toWrite(p keyPass) []*chosenKey {
	return k.those(func(key *chosenKey) bool { return k.expected(p, key) == stepWritten })
}

// findTakenNames looks at the places of the copies. Without a record, one that has the old contents counts as made.
func (k *keyRestore) findTakenNames() error {
	for batch := range batchesOf(k.toWrite(passBeside)) {
		found, err := k.findExisting(batch, k.request.Beside)
		if err != nil {
			return err
		}
		for _, x := range found {
			switch r := x.relation(); {
			case r == keyUnread:
			case r == keyDiffers || k.record != nil:
				x.key.results[passBeside] = stepExisted
			default:
				x.key.results[passBeside] = stepWrittenEarlier
			}
		}
	}
	k.findNamesThatComeBack()
	return nil
}

// findNamesThatComeBack finds the copies whose place the first pass will take.
func (k *keyRestore) findNamesThatComeBack() {
	if !k.request.OnlyMissing {
		return
	}
	copies := map[clusterclient.Key]*chosenKey{}
	for _, key := range k.toWrite(passBeside) {
		copies[k.request.place(key.Key)] = key
	}
	for _, key := range k.toWrite(passBack) {
		if displaced := copies[key.Key]; displaced != nil {
			displaced.results[passBeside] = stepExisted
		}
	}
}

func (k *keyRestore) surveyRules(ctx context.Context) error {
	k.rules = safeguard.NewRules(k.admin)
	if !slices.Contains(k.passes(), passBack) {
		return nil
	}
	for _, key := range k.those(func(key *chosenKey) bool { return key.isSeries }) {
		k.rules.Had(key.Key, k.links[key.Key])
		if k.expected(passBack, key) != stepExisted {
			k.rules.Writes(key.Key)
		}
	}
	if k.request.OnlyMissing { // That ends no rule.
		return nil
	}
	var errs []error
	if err := k.rules.Survey(ctx); err != nil {
		errs = append(errs, k.losef(safeguard.SeriesRules, "the rules of time series could not be read: %s", err.Error()))
	}
	for _, rule := range k.rules.Endangered() {
		errs = append(errs, k.losef(safeguard.SeriesRules, "%s will end, because it did not exist at the moment", rule))
	}
	return errors.Join(errs...)
}

// announceLabels warns of copies of time series that filters will find beside the originals.
func (k *keyRestore) announceLabels() error {
	series := slices.DeleteFunc(k.toWrite(passBeside), func(key *chosenKey) bool { return !key.isSeries })
	var labeled []string
	for batch := range batchesOf(series) {
		infos, err := askAbout(k.old, batch, ownPlace, "TS.INFO")
		if err != nil {
			return err
		}
		for i, info := range infos {
			at := slices.IndexFunc(info.Elems, func(v respclient.Value) bool { return v.Str == "labels" })
			if at >= 0 && len(info.Elems[at+1].Elems) > 0 {
				labeled = append(labeled, k.request.place(batch[i].Key).Name)
			}
		}
	}
	if len(labeled) > 0 {
		k.warnf("copies of time series keep their labels, so filters in their database will find them, and sums will count "+
			"them: %s. TS.ALTER NAME LABELS removes those, and --to-db keeps copies apart", shortList(labeled))
	}
	return nil
}

// indexScope says which keys of database 0 a search index covers, apart from its FILTER.
type indexScope struct {
	valueType string
	prefixes  []string
}

// scopeOf reads the arguments of an FT.CREATE that a node has accepted.
func scopeOf(args []string) indexScope {
	scope := indexScope{"hash", []string{""}}
	for i := 0; i+1 < len(args) && !strings.EqualFold(args[i], "SCHEMA"); i++ {
		switch option := strings.ToUpper(args[i]); option {
		case "ON":
			if strings.EqualFold(args[i+1], "JSON") {
				scope.valueType = "ReJSON-RL"
			}
		case "PREFIX", "STOPWORDS":
			n, _ := strconv.Atoi(args[i+1])
			list := args[i+2 : min(i+2+max(n, 0), len(args))]
			if option == "PREFIX" && len(list) > 0 {
				scope.prefixes = list
			}
			i += 1 + len(list)
		}
	}
	return scope
}

func (s indexScope) covers(key clusterclient.Key, valueType string) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(key.Name, prefix) }
	return key.DB == 0 && valueType == s.valueType && slices.ContainsFunc(s.prefixes, begins)
}

// indexScopes returns the indexes that the cluster will have, by name.
func (k *keyRestore) indexScopes(ctx context.Context, e *Extract) map[string]indexScope {
	var commands [][]string
	for _, name := range e.Plan.Taken.Indexes {
		commands = append(commands, e.definitions.indexes[name]...)
	}
	present, err := k.admin.DoAtLeader(ctx, "FT._DUMP")
	if err != nil && k.request.Beside.wanted() {
		k.warnf("the copies may enter search indexes, which could not be read: %s", err.Error())
	}
	for _, words := range present.Elems {
		commands = append(commands, words.Strings())
	}
	scopes := map[string]indexScope{}
	for _, words := range commands {
		if words[0] == "FT._CREATEIFNX" {
			scopes[words[1]] = scopeOf(words[2:])
		}
	}
	return scopes
}

// planIndexes warns of the copies that searches will find, and estimates what indexes take for a key.
func (k *keyRestore) planIndexes(ctx context.Context, e *Extract) error {
	scopes := k.indexScopes(ctx, e)
	if len(scopes) == 0 {
		return nil
	}
	entering := map[string][]string{}
	for batch := range batchesOf(k.keys) {
		types, err := askAbout(k.old, batch, ownPlace, "TYPE")
		if err != nil {
			return err
		}
		for i, key := range batch {
			for name, scope := range scopes {
				if scope.covers(key.Key, types[i].Str) {
					key.indexed[passBack] = true
				}
				if to := k.request.place(key.Key); k.expected(passBeside, key) == stepWritten && scope.covers(to, types[i].Str) {
					key.indexed[passBeside] = true
					entering[name] = append(entering[name], to.Name)
				}
			}
		}
	}
	indexed := k.those(func(key *chosenKey) bool { return key.indexed[passBack] })
	k.indexBytes = e.Plan.indexBytes / int64(max(len(indexed), 1))
	for _, name := range slices.Sorted(maps.Keys(entering)) {
		k.warnf("the search index %q covers the copies of %s, so searches will find those too: %s. --to-db keeps copies out "+
			"of indexes", name, terminal.Count(len(entering[name]), "key"), shortList(entering[name]))
	}
	return nil
}

// growth returns the memory that the write of a key needs, and how much of that is free again afterwards.
func (k *keyRestore) growth(p keyPass, key *chosenKey) (needed, freed int64) {
	needed = key.bytes
	if p == passBeside {
		needed += int64(len(k.request.place(key.Key).Name) - len(key.Name))
	}
	if key.indexed[p] && key.liveBytes == 0 {
		needed += k.indexBytes
	}
	to := k.target(p, key)
	switch {
	case k.memory.Evicts(to.DB, to.Name, key.hasTTL):
		freed = needed
	case !k.memory.Evicts(to.DB, to.Name, true): // The present value may have a TTL where the old one has none.
		freed = key.liveBytes
	}
	if key.large { // Its parts have another name, and exist beside the present value.
		return needed, freed
	}
	return needed - freed, 0
}

func (k *keyRestore) planMemory(ctx context.Context) (err error) {
	replaced := k.those(func(key *chosenKey) bool { return !k.request.onlyAdds() && key.relation != keyMissing })
	if _, err := measureKeys(k.live, replaced, func(key *chosenKey) *int64 { return &key.liveBytes }); err != nil {
		return err
	}
	if k.memory, err = safeguard.NewMemory(ctx, k.admin); err != nil {
		return err
	}
	k.memory.UseAll = k.request.UseAllMemory
	k.announceCopiesAndCache()
	for _, p := range k.passes() {
		for _, key := range k.toWrite(p) {
			needed, freed := k.growth(p, key)
			k.memory.Plan(k.target(p, key).Name, needed)
			k.memory.Plan(k.target(p, key).Name, -freed)
		}
	}
	k.result.MemoryBytes = k.memory.Needed()
	return k.memory.Check(k.ui)
}
