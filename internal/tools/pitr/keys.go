package pitr

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/importer"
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

func (b Beside) place(k importer.Key) importer.Key {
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

// keyRestore sends keys one by one. They pass through a machine, because a backup keeps the deadlines of hash fields
// apart from their values.
type keyRestore struct {
	*Request
	admin   *clusterclient.Admin
	ui      *terminal.UI
	machine *fsm.Machine
	result  *Result
}

func (r *Request) restoreKeys(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, e *Extract, result *Result) error {
	k := &keyRestore{r, a, ui, fsm.New(), result}
	pauseIndexes(k.machine)
	if err := k.machine.Restore(e.reader()); err != nil {
		return err
	}
	if r.Beside.wanted() && !r.OnlyMissing {
		return k.putBeside(ctx, func(key importer.Key) (importer.Key, bool) { return r.place(key), true })
	}
	leftOut, err := k.putBack(ctx)
	if err != nil || len(leftOut) == 0 {
		return err
	}
	if !r.Beside.wanted() {
		how := "replace --only-missing with --keys NAME" // By now the restored keys exist too, and would be copied.
		if r.DryRun {
			how = "add"
		}
		ui.Printf("To put such a value beside the new one, %s --as 'old:*'.\ndocs/operate/BACKUP.md shows how to join the two.", how)
		return nil
	}
	isLeftOut := make(map[importer.Key]bool, len(leftOut))
	for _, key := range leftOut {
		isLeftOut[key] = true
	}
	return k.putBeside(ctx, func(key importer.Key) (importer.Key, bool) { return r.place(key), isLeftOut[key] })
}

// putBack restores the keys under their own names.
func (k *keyRestore) putBack(ctx context.Context) (leftOut []importer.Key, err error) {
	start := time.Now()
	n, err := k.load(ctx, importer.LoadOptions{Replace: !k.OnlyMissing})
	if err != nil {
		return nil, err
	}
	text := terminal.Count(n.Written, "key") + " would be restored"
	if !k.DryRun {
		k.result.Written, k.result.Kept = n.Written, len(n.Kept)
		text = fmt.Sprintf("%s restored in %s", terminal.Count(n.Written, "key"), time.Since(start).Round(10*time.Millisecond))
	}
	if len(n.Kept) > 0 {
		text += fmt.Sprintf(", %d in the cluster already and kept", len(n.Kept))
	}
	if n.Expired > 0 && k.OnlyMissing {
		text += fmt.Sprintf(", %d expired", n.Expired)
	} else if n.Expired > 0 {
		text += fmt.Sprintf(", %d expired, and so removed from the cluster", n.Expired)
	}
	k.ui.Printf("%s", text)
	k.result.LeftOutKeys = k.list("These keys exist, so they do NOT get their old values:", n.Kept)
	return n.Kept, nil
}

// putBeside fails if a name is taken, because whoever joins the values would take that key for the copy.
func (k *keyRestore) putBeside(ctx context.Context, place importer.Placement) error {
	n, err := k.load(ctx, importer.LoadOptions{Place: place})
	if err != nil {
		return err
	}
	copies := terminal.Count(n.Written, "old value")
	if k.DryRun {
		copies += " would be"
	} else {
		k.result.Copied = n.Written
	}
	copies += " copied"
	if k.As != "" {
		copies += " as " + k.As
	}
	if k.ToDB != nil {
		copies += fmt.Sprintf(" into database %d", *k.ToDB)
	}
	k.ui.Printf("%s", copies)
	if len(k.list("These names are taken, and keep their values:", n.Kept)) > 0 {
		return errors.New("not every old value has a place: choose those keys with --keys, and another --as or --to-db")
	}
	return nil
}

func (k *keyRestore) load(ctx context.Context, o importer.LoadOptions) (importer.Loaded, error) {
	in, out := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = out.CloseWithError(k.machine.WriteRDB(out)) // always nil
	}()
	o.DryRun = k.DryRun
	n, err := importer.Load(ctx, k.admin, k.ui, in, o)
	_ = in.Close() // always nil
	<-done
	if err != nil && !k.DryRun {
		return n, fmt.Errorf("%w; some keys may have been restored. The command can be repeated, and takes those for "+
			"keys that exist", err)
	}
	unsure := k.list("A reply was lost, so it is unknown whether these keys were written or existed before:", n.Unsure)
	k.result.UnsureKeys = append(k.result.UnsureKeys, unsure...)
	return n, err
}

const listedKeysMax = 20

// list prints the first keys below a heading, and returns all in the form of a Result.
func (k *keyRestore) list(heading string, keys []importer.Key) (all []Key) {
	if len(keys) == 0 {
		return nil
	}
	for _, key := range keys {
		all = append(all, Key{key.DB, splitargs.Readable(key.Name)})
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
