package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// Key is a key's name with its database.
type Key struct {
	DB   int
	Name string
}

// Placement says where a key goes, and whether it is sent at all.
type Placement func(Key) (to Key, wanted bool)

// LoadOptions control Load. The zero value adds the keys that the cluster lacks.
type LoadOptions struct {
	// Replace overwrites keys. One whose deadline has passed removes that of its name, as if it had been written and
	// had expired.
	Replace bool
	Place   Placement
	// DryRun only finds out which keys exist.
	DryRun bool
}

// Loaded is what Load has done.
type Loaded struct {
	Written, Expired int
	// Kept were in the cluster already. Unsure were there at the second attempt, and the first had got no reply.
	Kept, Unsure []Key
}

// Load sends the keys of an RDB stream to a cluster that is in use. With shards, it leaves out the rules of time series
// that cross slots, which the caller must have named.
func Load(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, src io.Reader, lo LoadOptions) (Loaded, error) {
	im := &importer{Admin: a, ui: ui}
	if _, err := im.surveyTarget(ctx); err != nil {
		return Loaded{}, err
	}
	im.sender = newSender(ctx, a, ui)
	defer im.sender.close()
	ui.Progress.Begin("sent", 0)
	defer ui.Progress.End()
	o := sendOptions(lo.Replace)
	o.Temp += ":" + rand.Text() // No key of the application, or of another restore, has that name.
	o.TempInSlot = lo.Place == nil
	if !lo.Replace {
		o.Now = time.Now().UnixMilli()
	}
	l := &loader{LoadOptions: lo, sender: im.sender, temp: o.Temp, sharded: im.sharded}
	im.sender.onExisting = l.noteExisting
	done, err := im.readWith(src, o, l.take)
	if err = cmp.Or(im.sender.finish(), err); err != nil {
		return Loaded{}, err
	}
	written := l.sent - l.lapsed - len(l.kept) - len(l.unsure)
	return Loaded{Written: written, Expired: int(done.Expired) + l.lapsed, Kept: l.kept, Unsure: l.unsure}, nil
}

// loader is the state of Load.
type loader struct {
	LoadOptions
	sender       *sender
	temp         string // the name under which large values are built
	sharded      bool
	sent, lapsed int
	// These belong to the sender until it has finished. They are smaller than the data, which the caller holds.
	kept, unsure []Key
}

func (l *loader) noteExisting(db int, c call) {
	key := Key{db, c.key}
	if c.kept {
		l.kept = append(l.kept, key)
	} else {
		l.unsure = append(l.unsure, key)
	}
}

// createsKey is true for the RESTORE of a whole value, and for the renaming of one that was built in parts.
func createsKey(c *redisimport.Call) bool { return c.Unordered || c.Barrier }

func (l *loader) take(c *redisimport.Call) error {
	if l.Place != nil && !c.Global {
		to, wanted := l.Place(Key{c.DB, string(c.Key)})
		if !wanted {
			return nil
		}
		c = l.redirect(*c, to)
	}
	if l.sharded {
		redisimport.CutCrossingRules(c)
	}
	if createsKey(c) {
		l.sent++
	}
	switch {
	case !l.DryRun:
		return l.send(c)
	case createsKey(c):
		return l.sender.enqueue(&redisimport.Call{DB: c.DB, Key: c.Key, Args: argsOf("EXISTS", string(c.Key)), Unordered: true})
	}
	return nil
}

// redirect makes a call work for another key.
func (l *loader) redirect(c redisimport.Call, to Key) *redisimport.Call {
	c.DB, c.Key = to.DB, []byte(to.Name)
	c.Args = slices.Clone(c.Args)
	for i, arg := range c.Args {
		if string(arg) == l.temp {
			c.Args[i] = []byte(l.temp + "{" + slots.Tag(slots.Of(c.Key)) + "}")
		}
	}
	if c.Unordered {
		c.Args[1] = c.Key // RESTORE key ...
	} else if c.Barrier {
		c.Args[2] = c.Key // RENAME temp key
	}
	return &c
}

func (l *loader) send(c *redisimport.Call) error {
	if err := l.sender.enqueue(c); err != nil || !l.Replace || c.Deadline == 0 {
		return err
	}
	if c.Expires && l.sender.await() != nil {
		return l.sender.err
	}
	if c.Deadline > time.Now().UnixMilli() {
		return nil
	}
	l.lapsed++
	if !c.Expires { // RESTORE removes the key by itself.
		return nil
	}
	// A large value was built under another name, and may have expired before it was renamed.
	return l.sender.enqueue(&redisimport.Call{DB: c.DB, Key: c.Key, Args: argsOf("UNLINK", string(c.Key))})
}
