package elsewhere

import (
	"context"
	"encoding/json"
	"math"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
)

const (
	// pageBytesGoal is the size from which an update takes no more counts. A longer name is not told at all.
	pageBytesGoal = 256 << 10
	// countBytes is what a count takes beyond its name.
	countBytes = 32
	// roundTimeout keeps a member that hangs from holding up the updates of the others for long.
	roundTimeout = time.Second
)

type topic struct {
	kind pubsub.Kind
	name string
}

// outbox has the names whose counts have changed since the last update.
type outbox struct {
	wake chan struct{} // signals a change; its capacity is 1

	mu      sync.Mutex // is taken under the Hub's lock
	changed map[topic]struct{}
	// bytes is the size of an update for changed. Above pageBytesGoal no name is added, and all counts are sent.
	bytes int
}

func (o *outbox) add(k pubsub.Kind, name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, known := o.changed[topic{k, name}]; known || o.bytes > pageBytesGoal {
		return
	}
	if o.changed == nil {
		o.changed = map[topic]struct{}{}
	}
	o.changed[topic{k, name}] = struct{}{}
	o.bytes += len(name) + countBytes
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// take empties the outbox. complete is false if it has had no room for some names.
func (o *outbox) take() (changed map[topic]struct{}, complete bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	changed, complete = o.changed, o.bytes <= pageBytesGoal
	o.changed, o.bytes = nil, 0
	return changed, complete
}

// Run keeps the other members up to date until ctx ends.
func (d *Directory) Run(ctx context.Context) {
	d.hub.Watch(d.outbox.add)
	refresh := time.NewTicker(refreshPeriod)
	defer refresh.Stop()
	// No member may take a version of this process for one of the process before it.
	version := uint64(time.Now().UnixNano())
	for {
		select {
		case <-ctx.Done():
			return
		case <-refresh.C:
			d.Prune()
		case <-d.outbox.wake:
		}
		version = d.tell(ctx, version)
	}
}

// tell sends the changes since a version, and returns the new version.
func (d *Directory) tell(ctx context.Context, base uint64) uint64 {
	changed, complete := d.outbox.take()
	if len(changed) == 0 && d.hub.Census(0, nil) {
		return base
	}
	u := update{Base: base, Version: base}
	u.From, _, _ = d.backend.Leadership()
	if len(changed) > 0 {
		u.Version++
	}
	// A count may be newer than the version. Its name is then in the outbox again, so the next update agrees.
	for t := range changed {
		u.Counts = append(u.Counts, count{t.kind, []byte(t.name), d.hub.Subscribers(t.kind, t.name)})
	}
	all := sync.OnceValue(func() []update { return d.pages(u.From, u.Version) })
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	members.Of(d.backend).Converse(ctx, func(ask func(members.Question) ([]members.Row, error)) {
		if complete {
			if rows, err := ask(u.question()); err != nil || len(rows) > 0 {
				return
			}
		}
		for _, page := range all() {
			if rows, _ := ask(page.question()); len(rows) == 0 {
				return
			}
		}
	})
	return u.Version
}

// pages returns updates that give a member all counts. Only the last one leads to the version, so a member that misses
// a page refuses the next update.
func (d *Directory) pages(from string, version uint64) []update {
	unfinished := ^version
	pages, pageBytes, room := []update{{From: from, Version: unfinished}}, 0, pubsub.TallyBytesMax
	d.hub.Census(math.MaxInt, func(k pubsub.Kind, name string, subscribers int) {
		size := len(name) + countBytes
		if size > min(room, pageBytesGoal) {
			return
		}
		if pageBytes >= pageBytesGoal {
			pages, pageBytes = append(pages, update{From: from, Base: unfinished, Version: unfinished}), 0
		}
		page := &pages[len(pages)-1]
		page.Counts = append(page.Counts, count{k, []byte(name), subscribers})
		pageBytes += size
		room -= size
	})
	pages[len(pages)-1].Version = version
	return pages
}

func (u update) question() members.Question {
	encoded, _ := json.Marshal(u) // It has only strings and numbers.
	return members.Question{Topic: members.SubscriberCounts, Args: [][]byte{encoded}}
}
