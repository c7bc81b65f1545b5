package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Target says under which name, and in which database, a Loader writes a key. Step is a number that the caller chooses
// to identify this write. The Loader passes Step to LoadOptions.OnOutcome, so that the caller knows which write an
// outcome belongs to. Step also keeps a write from being applied twice, if LoadOptions.Run is set.
type Target struct {
	clusterclient.Key
	Step int
}

// Outcome is what has become of a key that was sent.
type Outcome int

// The outcomes are these:
//
//   - Written: the Loader has created the key.
//   - Kept: the cluster had a key of that name already, which was left as it is.
//   - Unsure: the Loader sent the key but could not tell whether the write was applied, as when a connection breaks. It
//     sent the key again, and the cluster answered that the key exists. Either the first attempt has created the key,
//     or somebody else has.
//   - Expired: the key's deadline had passed when the reply came.
const (
	Written Outcome = iota
	Kept
	Unsure
	Expired
)

// LoadOptions control a Loader.
type LoadOptions struct {
	// Replace overwrites keys that exist in the cluster. If a loaded key's deadline has already passed, the cluster's
	// key of that name is deleted, just as if the loaded key had been written and had then expired.
	Replace bool
	// Run, if not empty, is the id of one run of a restore, and makes sure that no write is applied twice (ADR 77). For
	// this, each shard keeps a record, which lists the numbers (Target.Step) of the writes that the shard has done for
	// the restore. Before Load, the caller must open that record on all shards under this id. The Loader then creates
	// keys with Redoubt's commands RESTORE-ONCE and RENAME-ONCE. These add the write's number to the record, and do not
	// write again if the record shows the write as done.
	Run string
	// Label becomes part of the temporary names under which large values are built.
	Label string
	// Place is called once for each key that the Loader is about to write, and says where to write the key. It returns
	// nil to leave the key out.
	Place func(clusterclient.Key) (*Target, error)
	// Payload, if not nil, is called for each key that takes a single RESTORE. Unless it returns "", its result replaces
	// the payload that the RDB stream has.
	Payload func(step int) (string, error)
	// OnOutcome is called for each key once the cluster has answered the call that creates it. OnOutcome does not run
	// on the goroutine that has called Load, and two calls of OnOutcome never overlap.
	OnOutcome func(step int, outcome Outcome)
}

// partPrefix begins the temporary names under which a Loader builds large values.
const partPrefix = redisimport.TempDefault + ":"

// Translation returns the options with which package redisimport turns the keys of an RDB stream into calls for a
// Loader.
func (lo LoadOptions) Translation() redisimport.Options {
	o := sendOptions(lo.Replace)
	o.Temp = partPrefix + lo.Label + rand.Text() // No key of the application, or of another run, has that name.
	o.TempInSlot = false
	return o
}

// CreatesKey reports whether c is the call that makes its key appear. That is the RESTORE of a small value, or the
// final renaming of a large value that was built in parts.
func CreatesKey(c *redisimport.Call) bool { return c.Unordered || c.Barrier }

// Loader sends the keys of one RDB stream to a cluster that is in use, for a restore of chosen keys.
//
// A cluster with shards does not allow a rule between two time series in different slots. In such a cluster the Loader
// leaves those rules out, and prints no warning. It is the caller's job to tell the user about them beforehand.
type Loader struct {
	options LoadOptions
	im      *importer
	temp    string
	// One key can take several calls. The field current is the key of the latest call. The field to says where that key
	// is written, and is nil if LoadOptions.Place has left the key out.
	current *clusterclient.Key
	to      *Target
	// parts has every temporary key under which a large value was built, so that these keys can be deleted after a
	// failure. A value is built in the database and slot of its final key, and all values of the same database and slot
	// use the same temporary key in turn. Remembering only the latest temporary key would not do, because sending is
	// asynchronous: a failure may be noticed only after the next value has begun.
	parts map[clusterclient.Key]bool
}

// NewLoader returns a Loader for one call of Load.
func NewLoader(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, o LoadOptions) *Loader {
	return &Loader{options: o, parts: map[clusterclient.Key]bool{}, im: &importer{Admin: a, ui: ui, sender: newSender(ctx, a, ui)}}
}

// Settle waits until the cluster has answered all calls that the Loader has queued so far. A Loader is not safe for
// concurrent use, so while Load runs, Settle may be called only on Load's goroutine. In practice that means from inside
// LoadOptions.Place, which Load calls on that goroutine.
func (l *Loader) Settle() error { return l.im.sender.finish() }

// Load reads the RDB stream src, sends its keys, and waits for the cluster's replies.
func (l *Loader) Load(ctx context.Context, src io.Reader) error {
	defer l.im.sender.close()
	if _, err := l.im.surveyTarget(ctx); err != nil {
		return err
	}
	l.im.ui.Progress.Begin("sent", 0)
	defer l.im.ui.Progress.End()
	o := l.options.Translation()
	if !l.options.Replace {
		o.Now = time.Now().UnixMilli()
	}
	l.temp = o.Temp
	_, err := l.im.readWith(src, o, l.take)
	if err = cmp.Or(l.Settle(), err); err != nil {
		l.dropParts(ctx)
	}
	return err
}

const dropPartTimeout = 5 * time.Second

// dropParts deletes the temporary keys after a failure, so that half-built values do not keep their memory. It ignores
// errors, because the next restore looks for leftover temporary keys (see FindParts).
func (l *Loader) dropParts(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropPartTimeout)
	defer cancel()
	var deletions []clusterclient.Question
	for part := range l.parts {
		deletions = append(deletions, clusterclient.Question{Key: part, Words: []string{"UNLINK", part.Name}})
	}
	_, _ = clusterclient.Ask(ctx, l.im.Admin, deletions)
}

func (l *Loader) take(c *redisimport.Call) (err error) {
	if c.Global {
		return l.im.sender.enqueue(c)
	}
	if key := (clusterclient.Key{DB: c.DB, Name: string(c.Key)}); l.current == nil || key != *l.current {
		l.current = &key
		l.to, err = l.options.Place(key)
	}
	if err != nil || l.to == nil {
		return err
	}
	c = l.redirect(*c)
	if l.im.sharded {
		redisimport.CutCrossingRules(c)
	}
	if !CreatesKey(c) {
		return l.im.sender.enqueue(c)
	}
	if c.Unordered && l.options.Payload != nil {
		payload, err := l.options.Payload(l.to.Step)
		if err != nil {
			return err
		}
		if payload != "" {
			c.Args[3] = []byte(payload) // RESTORE key deadline payload
		}
	}
	if l.options.Run != "" {
		l.makeStep(c)
	}
	return l.create(c)
}

// redirect returns a copy of the call that writes under the name and database in l.to, instead of the key's original
// ones. It also gives the temporary key a hash tag for the slot of the new name, because a key can be renamed only
// within its slot.
func (l *Loader) redirect(c redisimport.Call) *redisimport.Call {
	c.DB, c.Key = l.to.DB, []byte(l.to.Name)
	c.Args = slices.Clone(c.Args)
	for i, arg := range c.Args {
		if string(arg) == l.temp {
			part := clusterclient.Key{DB: c.DB, Name: l.temp + "{" + slots.Tag(slots.Of(c.Key)) + "}"}
			l.parts[part] = true
			c.Args[i] = []byte(part.Name)
		}
	}
	if c.Unordered {
		c.Args[1] = c.Key // RESTORE key ...
	} else if c.Barrier {
		c.Args[2] = c.Key // RENAME temp key
	}
	return &c
}

// makeStep turns the call that creates a key into RESTORE-ONCE or RENAME-ONCE. These commands also make the shard
// record that this numbered write of the restore is done, so that it is never applied twice (see LoadOptions.Run).
func (l *Loader) makeStep(c *redisimport.Call) {
	step := argsOf(l.options.Run, strconv.Itoa(l.to.Step))
	if c.Barrier {
		c.Args = slices.Concat(argsOf("RENAME-ONCE"), c.Args[1:3], step)
	} else {
		c.Args = slices.Concat(argsOf("RESTORE-ONCE"), c.Args[1:4], step)
	}
}

func hasPassed(deadline int64) bool { return deadline != 0 && deadline <= time.Now().UnixMilli() }

func (l *Loader) create(c *redisimport.Call) error {
	s, step, deadline := l.im.sender, l.to.Step, c.Deadline
	err := s.addCall(c, call{onDone: func(done *call) { l.options.OnOutcome(step, l.outcomeOf(done, deadline)) }})
	if err != nil || !l.options.Replace || !c.Expires {
		return err
	}
	if err := s.await(); err != nil || !hasPassed(deadline) {
		return err
	}
	// This large value was built under a temporary name, and its deadline has now passed. If the value expired before
	// it was renamed, the cluster still has the old value of the key, which Replace must remove.
	return s.enqueue(&redisimport.Call{DB: c.DB, Key: c.Key, Args: argsOf("UNLINK", string(c.Key))})
}

func (l *Loader) outcomeOf(c *call, deadline int64) Outcome {
	switch {
	// c.exists means that the cluster already had the key. c.kept adds that no earlier attempt of this call can have
	// created the key. Without c.kept, the key might be the Loader's own, unless Run is set. With Run, the shard
	// remembers this restore's writes, and would have answered a repeated write with success. So a key that was found
	// to exist is then somebody else's.
	case c.kept, c.exists && l.options.Run != "":
		return Kept
	case c.exists:
		return Unsure
	case hasPassed(deadline):
		return Expired
	}
	return Written
}

// FindParts returns the temporary keys of Loaders in one database. Each holds a large value that a Loader is still
// building, or was building when it was killed.
func FindParts(ctx context.Context, a *clusterclient.Admin, db int) (names []string, _ error) {
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	for i := 0; i < len(shards) && err == nil; i++ {
		err = scanShard(ctx, shards[i].Admin, db, partPrefix+"*", func(keys []string) error {
			names = append(names, keys...)
			return nil
		})
	}
	return names, err
}

func scanShard(ctx context.Context, shard *clusterclient.Admin, db int, pattern string, take func(keys []string) error) error {
	leader := clusterclient.NewLeader(shard)
	defer leader.Close()
	conn, err := leader.Conn(ctx, 0)
	if err != nil {
		return err
	}
	if err := conn.Select(db); err != nil {
		return err
	}
	return seriesrules.Scan(ctx, conn.Conn, take, "MATCH", pattern)
}
