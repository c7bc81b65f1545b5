package pitr

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/importer"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// relation says how a key of the cluster stands to its old value.
type relation uint8

const (
	keyMissing relation = iota
	keyEqual
	keyDiffersInExpiry
	keyDiffers
	keyUnread
)

// mayBeOld reports whether the key may have its old contents.
func (r relation) mayBeOld() bool { return r != keyMissing && r != keyDiffers }

// chosenKey is a key of the moment.
type chosenKey struct {
	clusterclient.Key
	// bytes is the memory of the old value, and liveBytes that of the cluster's.
	bytes, liveBytes int64
	relation         relation
	hasTTL           bool
	deadline         int64        // the first of the old value or of one of its fields, or 0
	lapsed           bool         // its deadline has passed
	large            bool         // it is built in parts, under another name
	hasStreamState   bool         // it is a stream with state of IDMP, XCFGSET or XNACK, which only DUMP carries
	isSeries         bool         // at the moment or in the cluster
	indexed          [passes]bool // a search index covers its place in a pass
	// results has what became of the key in each pass.
	results [passes]stepResult
}

// comparison holds the keys of a moment beside those of a cluster. They pass through a machine, because a backup keeps
// the deadlines of hash fields apart from their values.
type comparison struct {
	machine   *fsm.Machine
	keys      []*chosenKey // in the order in which they are sent
	links     map[clusterclient.Key]seriesinfo.Links
	old, live content.Server
	asker     clusterclient.Asker
}

// newComparison loads an extract. The caller must close the result.
func newComparison(ctx context.Context, a *clusterclient.Admin, e *Extract) (*comparison, error) {
	c := &comparison{machine: fsm.New(), links: map[clusterclient.Key]seriesinfo.Links{}, asker: clusterclient.NewAsker(ctx, a)}
	pauseIndexes(c.machine)
	if err := c.machine.Restore(e.reader()); err != nil {
		return nil, err
	}
	commands := command.NewTable()
	fsm.Commands(commands)
	c.old, c.live = content.OnMachine(c.machine), routedServer{c.asker, commands}
	return c, c.withRDB(c.listKeys)
}

func (c *comparison) close() { c.asker.Close() }

// withRDB passes the keys to a reader.
func (c *comparison) withRDB(read func(io.Reader) error) error {
	in, out := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = out.CloseWithError(c.machine.WriteRDB(out)) // always nil
	}()
	err := read(in)
	_ = in.Close() // always nil
	<-done
	return err
}

func (c *comparison) listKeys(src io.Reader) error {
	now := time.Now().UnixMilli()
	f, err := redisimport.OpenFile(src, importer.LoadOptions{}.Translation(), func(call *redisimport.Call) error {
		key := clusterclient.Key{DB: call.DB, Name: string(call.Key)}
		if string(call.Args[0]) == "RESTORE" {
			if id, ok := rdb.PayloadModule(call.Args[3]); ok && id.Name() == seriesinfo.TypeName {
				c.links[key] = redisimport.LinksOf(call.Args[3])
			}
		}
		if importer.CreatesKey(call) {
			_, isSeries := c.links[key]
			lapsed := call.Deadline != 0 && call.Deadline <= now
			c.keys = append(c.keys, &chosenKey{
				Key: key, large: call.Barrier, isSeries: isSeries, hasTTL: call.Deadline != 0, lapsed: lapsed,
				deadline: call.Deadline, hasStreamState: c.machine.HasOwnStreamState(key.DB, key.Name),
			})
		}
		return nil
	})
	for more := err == nil; more; {
		more, err = f.Next()
	}
	return err
}

// routedServer is the content.Server of a whole cluster.
type routedServer struct {
	asker    clusterclient.Asker
	commands *command.Table
}

func (s routedServer) Pipeline(db int, calls [][]string) ([]respclient.Value, error) {
	questions := make([]clusterclient.Question, len(calls))
	for i, words := range calls {
		questions[i] = clusterclient.Question{Key: clusterclient.Key{DB: db, Name: s.keyOf(words)}, Words: words}
	}
	return s.asker.Ask(questions)
}

func (s routedServer) keyOf(words []string) string {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	if spec := s.commands.Lookup(args); spec != nil {
		if refs, _ := spec.FindKeys(args); len(refs) > 0 {
			return words[refs[0].Pos]
		}
	}
	return ""
}

const compareBatchKeys = 4096

// batchesOf returns runs of keys that are in one database.
func batchesOf(keys []*chosenKey) iter.Seq[[]*chosenKey] {
	return func(yield func([]*chosenKey) bool) {
		for rest := keys; len(rest) > 0; {
			n := 1
			for n < min(len(rest), compareBatchKeys) && rest[n].DB == rest[0].DB {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// ownPlace leaves each key under its name.
var ownPlace Beside

// askAbout sends a command for the place of each key of a batch.
func askAbout(s content.Server, batch []*chosenKey, at Beside, words ...string) ([]respclient.Value, error) {
	calls := make([][]string, len(batch))
	for i, key := range batch {
		calls[i] = append(words[:len(words):len(words)], at.place(key.Key).Name)
	}
	return s.Pipeline(at.place(batch[0].Key).DB, calls)
}

func readAt(s content.Server, batch []*chosenKey, at Beside) ([]content.Value, error) {
	if len(batch) == 0 {
		return nil, nil
	}
	names := make([]string, len(batch))
	for i, key := range batch {
		names[i] = at.place(key.Key).Name
	}
	return content.Read(s, at.place(batch[0].Key).DB, names)
}

// existing is a value that the cluster has at the place of a key.
type existing struct {
	key       *chosenKey
	live, old content.Value
}

func (x existing) relation() relation {
	switch {
	case x.live.Err != nil || x.old.Err != nil:
		return keyUnread
	case x.live.Equal(x.old):
		return keyEqual
	case x.live.SameContent(x.old):
		return keyDiffersInExpiry
	}
	return keyDiffers
}

// findExisting returns the values that are, or may be, at the places of a batch.
func (c *comparison) findExisting(batch []*chosenKey, at Beside) (found []existing, _ error) {
	live, err := readAt(c.live, batch, at)
	if err != nil {
		return nil, err
	}
	var counts []respclient.Value // A user who may not read values may still learn which keys are missing.
	if slices.ContainsFunc(live, func(v content.Value) bool { return v.Err != nil }) {
		if counts, err = askAbout(c.live, batch, at, "EXISTS"); err != nil {
			return nil, err
		}
	}
	var keys []*chosenKey
	for i, value := range live {
		if value.Exists() || value.Err != nil && counts[i].Text() != "0" {
			found = append(found, existing{key: batch[i], live: value})
			keys = append(keys, batch[i])
		}
	}
	old, err := readAt(c.old, keys, ownPlace)
	for i := range old {
		found[i].old = old[i]
	}
	return found, err
}

// Changes compares the chosen keys of the moment with the cluster.
type Changes struct {
	Missing     Group `json:"missing"`
	Different   Group `json:"different"`
	Equal       Group `json:"equal"`
	NotCompared Group `json:"not_compared,omitzero"`
}

// Group counts keys, and describes the first ones.
type Group struct {
	Keys     int      `json:"keys"`
	Examples []string `json:"examples,omitempty"`
}

const groupExamplesMax = 5

func (g *Group) add(key *chosenKey, detail func() string) {
	g.Keys++
	if len(g.Examples) < groupExamplesMax {
		g.Examples = append(g.Examples, shownKey(key.Key).String()+detail())
	}
}

func (g *Group) print(ui *terminal.UI, what string) {
	ui.Printf("  %s %s", terminal.Count(g.Keys, "key"), what)
	for _, example := range g.Examples {
		ui.Printf("    %s", example)
	}
}

// print takes what the restore does to the missing keys, and to those that differ.
func (c *Changes) print(ui *terminal.UI, toMissing, toDifferent string) {
	ui.Printf("Compared with the cluster:")
	c.Missing.print(ui, "missing"+toMissing)
	c.Different.print(ui, "different"+toDifferent)
	c.Equal.print(ui, "equal")
	if c.NotCompared.Keys > 0 {
		c.NotCompared.print(ui, "not compared")
	}
}

// compare sets the relation of each key.
func (c *comparison) compare(ui *terminal.UI) (*Changes, error) {
	total, err := measureKeys(c.old, c.keys, func(key *chosenKey) *int64 { return &key.bytes })
	if err != nil {
		return nil, err
	}
	ui.Progress.Begin("compared", total)
	defer ui.Progress.End()
	changes := new(Changes)
	for batch := range batchesOf(c.keys) {
		found, err := c.findExisting(batch, ownPlace)
		if err != nil {
			return nil, err
		}
		for _, x := range found {
			x.key.relation, x.key.deadline = x.relation(), cmp.Or(x.old.FirstDeadline(), x.key.deadline)
			x.key.isSeries = x.key.isSeries || x.live.Type == seriesinfo.TypeName
			changes.add(x)
		}
		for _, key := range batch {
			if key.relation == keyMissing && !key.lapsed {
				changes.Missing.add(key, func() string { return "" })
			}
			ui.Progress.Update(ui.Progress.Bytes+key.bytes, ui.Progress.Keys+1)
		}
	}
	return changes, nil
}

func (c *Changes) add(x existing) {
	switch x.relation() {
	case keyEqual:
		c.Equal.Keys++
	case keyUnread:
		c.NotCompared.add(x.key, func() string { return ": " + cmp.Or(x.live.Err, x.old.Err).Error() })
	default:
		c.Different.add(x.key, func() string {
			now, then := content.Contrast(x.live, x.old)
			return fmt.Sprintf(": is %s, was %s", now, then)
		})
	}
}

// measure stores the memory that each key takes in a server, or 0 if that does not tell.
func measureKeys(s content.Server, keys []*chosenKey, field func(*chosenKey) *int64) (total int64, _ error) {
	for batch := range batchesOf(keys) {
		sizes, err := askAbout(s, batch, ownPlace, "MEMORY", "USAGE")
		if err != nil {
			return 0, err
		}
		for i, key := range batch {
			*field(key) = sizes[i].Int
			total += sizes[i].Int
		}
	}
	return total, nil
}

// those returns the keys that pass a test.
func (c *comparison) those(test func(*chosenKey) bool) (keys []*chosenKey) {
	for _, key := range c.keys {
		if test(key) {
			keys = append(keys, key)
		}
	}
	return keys
}
