package importer

import (
	"cmp"
	"context"
	"io"

	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// Loaded counts the keys that Load has written, those that it left alone in the cluster, and those that had expired.
type Loaded struct{ Written, Kept, Expired int }

// Load sends the keys of an RDB stream to a cluster that is in use. Keys that exist there stay, unless replace is set.
func Load(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, src io.Reader, replace bool) (Loaded, error) {
	im := &importer{Admin: a, ui: ui, opts: Options{Replace: replace}}
	if _, err := im.surveyTarget(ctx); err != nil {
		return Loaded{}, err
	}
	im.sender = newSender(ctx, a, ui)
	defer im.sender.close()
	ui.Progress.Begin("sent", 0)
	defer ui.Progress.End()
	done, err := im.send(src)
	if err = cmp.Or(im.sender.finish(), err); err != nil {
		return Loaded{}, err
	}
	return Loaded{int(done.Keys - im.sender.kept), int(im.sender.kept), int(done.Expired)}, nil
}
