package pitr

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Beside says where old values go if they are to stand beside the new ones. The zero value asks for no such copies.
type Beside struct {
	As   string // the name of a copy, in which * stands for the key's
	ToDB *int
}

func (b Beside) wanted() bool { return b != Beside{} }

func (b Beside) check(ctx context.Context, a *clusterclient.Admin) error {
	if b.As != "" && (strings.Count(b.As, "*") != 1 || b.As == "*") {
		return errors.New("--as takes a new name with one * for the old name, in quotes, such as 'old:*'")
	}
	if b.ToDB == nil {
		return nil
	}
	if _, err := a.Do(ctx, a.Addr, "SELECT", strconv.Itoa(*b.ToDB)); err != nil {
		return fmt.Errorf("--to-db: %w", err)
	}
	return nil
}

func (b Beside) place(k clusterclient.Key) clusterclient.Key {
	if b.As != "" {
		k.Name = strings.Replace(b.As, "*", k.Name, 1)
	}
	if b.ToDB != nil {
		k.DB = *b.ToDB
	}
	return k
}

// Key names a key in a Result.
type Key struct {
	DB   int    `json:"db"`
	Name string `json:"key"` // quoted as in redis-cli, if it needs that
}

func shownKey(key clusterclient.Key) Key { return Key{key.DB, splitargs.Readable(key.Name)} }

func (k *keyRestore) warnf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	k.result.Warnings = append(k.result.Warnings, text)
	k.ui.Warnf("%s", text)
}

// losef warns of a loss that is accepted, and refuses any other.
func (k *keyRestore) losef(kind safeguard.Loss, format string, args ...any) error {
	if !k.request.Accepted[kind] {
		return kind.Refusal(fmt.Sprintf(format, args...))
	}
	k.warnf(format, args...)
	return nil
}

func (k *keyRestore) count(p keyPass, result stepResult) int {
	return len(k.those(func(key *chosenKey) bool { return key.results[p] == result }))
}

// rehearse reports what a run is expected to do.
func (k *keyRestore) rehearse() error {
	for _, key := range k.keys {
		key.results = [passes]stepResult{k.expected(passBack, key), k.expected(passBeside, key)}
	}
	return k.report(0)
}

// describeStop adds to the cause of a stop how far the run has come.
func (k *keyRestore) describeStop(cause error) error {
	done := func(p keyPass) int { return k.count(p, stepWritten) + k.count(p, stepWrittenEarlier) }
	advice := "Run the command again"
	switch {
	case k.record != nil:
		advice += " to do the rest"
	case k.request.OnlyMissing && k.request.Beside.wanted():
		advice = "There is no record of which, so join no copies from a second run. Go on with --only-missing alone"
	case k.request.OnlyMissing:
		advice += ", which takes those for keys that exist"
	}
	return fmt.Errorf("%w\nThe restore is incomplete: of %s, at least %d are restored and %d copied. %s (%s)",
		cause, terminal.Count(len(k.keys), "key"), done(passBack), done(passBeside), advice, k.result.Plan.origin())
}

// report describes a run that has come to its end.
func (k *keyRestore) report(took time.Duration) error {
	if !k.request.DryRun {
		k.result.Written, k.result.Kept = k.count(passBack, stepWritten), k.count(passBack, stepExisted)
		k.result.Copied = k.count(passBeside, stepWritten)
	}
	k.result.WrittenEarlier = k.count(passBack, stepWrittenEarlier)
	k.result.CopiedEarlier = k.count(passBeside, stepWrittenEarlier)
	for _, p := range k.passes() {
		unsure := k.list("A reply was lost, so it is unknown whether these keys were written or existed before:", p, stepUnsure)
		k.result.UnsureKeys = append(k.result.UnsureKeys, unsure...)
	}
	if slices.Contains(k.passes(), passBack) {
		k.reportRestored(took)
		if len(k.result.LeftOutKeys) == 0 {
			return nil
		}
	}
	if k.request.Beside.wanted() {
		return k.reportCopies()
	}
	how := "replace --only-missing with --keys NAME" // By now the restored keys exist too, and would be copied.
	if k.request.DryRun {
		how = "add"
	}
	k.ui.Printf("To put such a value beside the new one, %s --as 'old:*'.\ndocs/operate/RESTORE.md shows how to join the two.", how)
	return nil
}

func (k *keyRestore) reportRestored(took time.Duration) {
	text := terminal.Count(k.count(passBack, stepWritten), "key")
	if k.request.DryRun {
		text += " would be restored"
	} else {
		text += fmt.Sprintf(" restored in %s", took.Round(10*time.Millisecond))
	}
	if n := k.result.WrittenEarlier; n > 0 {
		text += fmt.Sprintf(", %d by an earlier run", n)
	}
	if n := k.count(passBack, stepExisted); n > 0 {
		text += fmt.Sprintf(", %d in the cluster already and kept", n)
	}
	if n := k.count(passBack, stepOpen); n > 0 && (k.request.OnlyMissing || !k.request.Accepted[safeguard.LivingKeys]) {
		text += fmt.Sprintf(", %d expired", n)
	} else if n > 0 {
		text += fmt.Sprintf(", %d expired, and so removed from the cluster", n)
	}
	k.ui.Printf("%s", text)
	k.result.LeftOutKeys = k.list("These keys exist, so they do NOT get their old values:", passBack, stepExisted)
	same := k.those(func(key *chosenKey) bool {
		return key.results[passBack] == stepExisted && key.relation.mayBeOld() && key.relation != keyUnread
	})
	if len(same) > 0 {
		k.warnf("the old contents are already in %d of those keys, such as %s. Join no key that was never deleted, or that "+
			"another restore has brought back", len(same), shownKey(same[0].Key))
	}
}

// reportCopies fails if a name is taken, because whoever joins the values would take that key for the copy.
func (k *keyRestore) reportCopies() error {
	made, earlier := k.count(passBeside, stepWritten), k.result.CopiedEarlier
	text := terminal.Count(made, "old value")
	if k.request.DryRun {
		text += " would be"
	}
	text += " copied"
	if k.request.As != "" {
		text += " as " + k.request.As
	}
	if k.request.ToDB != nil {
		text += fmt.Sprintf(" into database %d", *k.request.ToDB)
	}
	if earlier > 0 {
		text += fmt.Sprintf("; %d copied earlier", earlier)
	}
	k.ui.Printf("%s", text)
	switch taken := k.list("These names are taken, and keep their values:", passBeside, stepExisted); {
	case len(taken) > 0:
		return errors.New("not every old value has a place: choose those keys with --keys, and another --as or --to-db")
	case made == 0 && earlier > 0 && k.record == nil:
		return errors.New("not every old value has a place: all names are taken, by keys with those very values. " +
			"Use them, or choose another --as or --to-db")
	}
	return nil
}

const listedKeysMax = 20

// list prints the first places with a result below a heading, and returns all in the form of a Result.
func (k *keyRestore) list(heading string, p keyPass, result stepResult) (all []Key) {
	for _, key := range k.keys {
		if key.results[p] == result {
			all = append(all, shownKey(k.target(p, key)))
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b Key) int { return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Name, b.Name)) })
	k.ui.Printf("%s", heading)
	for _, key := range all[:min(len(all), listedKeysMax)] {
		k.ui.Printf("  %s", key.String())
	}
	if more := len(all) - listedKeysMax; more > 0 {
		k.ui.Printf("  and %d more; %s", more, saveList(all))
	}
	return all
}

func (k Key) String() string {
	return fmt.Sprintf("%s (database %d)", k.Name, k.DB)
}

// saveList writes keys to a file and says where. A second run could not list them, because by then all keys exist.
func saveList(keys []Key) string {
	f, err := os.CreateTemp("", "redoubt-keys-*.txt")
	if err == nil {
		w := bufio.NewWriter(f)
		for _, key := range keys {
			fmt.Fprintln(w, key)
		}
		err = errors.Join(w.Flush(), f.Close())
	}
	if err != nil {
		return "the whole list could not be saved: " + err.Error()
	}
	return "all are listed in " + f.Name()
}
