package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// Loaded counts the keys that Load has written, those that it left alone in the cluster, and those that had expired.
type Loaded struct{ Written, Kept, Expired int }

// Load sends the keys of an RDB stream to a cluster that is in use. Keys that exist there stay, unless replace is set.
// Then a key whose deadline has passed removes the one of its name, as if it had been written and had expired.
func Load(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, src io.Reader, replace bool) (Loaded, error) {
	im := &importer{Admin: a, ui: ui}
	if _, err := im.surveyTarget(ctx); err != nil {
		return Loaded{}, err
	}
	im.sender = newSender(ctx, a, ui)
	defer im.sender.close()
	ui.Progress.Begin("sent", 0)
	defer ui.Progress.End()
	o := sendOptions(replace)
	o.Temp += ":" + rand.Text() // No key of the application, or of another restore, has that name.
	if !replace {
		o.Now = time.Now().UnixMilli()
	}
	var lapsed uint64
	done, err := im.readWith(src, o, func(c *redisimport.Call) error {
		if err := im.sender.enqueue(c); err != nil || !replace || c.Deadline == 0 {
			return err
		}
		if c.Expires && im.sender.await() != nil {
			return im.sender.err
		}
		if c.Deadline > time.Now().UnixMilli() {
			return nil
		}
		lapsed++
		if !c.Expires { // RESTORE removes the key by itself.
			return nil
		}
		// A large value was built under another name, and may have expired before it was renamed.
		return im.sender.enqueue(&redisimport.Call{DB: c.DB, Key: c.Key, Args: argsOf("UNLINK", string(c.Key))})
	})
	if err = cmp.Or(im.sender.finish(), err); err != nil {
		return Loaded{}, err
	}
	return Loaded{int(done.Keys - im.sender.kept - lapsed), int(im.sender.kept), int(done.Expired + lapsed)}, nil
}
