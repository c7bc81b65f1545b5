package recovery

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// FindRunning makes sure that a.Addr is the client address of the node that runs on a data directory. With useBook it
// first takes that address from the directory, if it is recorded there.
func FindRunning(ctx context.Context, a *clusterclient.Admin, dir string, useBook bool) error {
	v, err := storage.OpenLiveView(dir)
	if err != nil {
		return err
	}
	id, err := v.Identity()
	if err != nil {
		return err
	}
	var book cluster.BookState
	if useBook && v.Book(&book) == nil {
		a.Addr = cmp.Or(book.Nodes[id.NodeID].Resp, a.Addr)
	}
	st, err := a.QuickStatus(ctx, a.Addr)
	if err == nil && (st.NodeID != id.NodeID || st.ClusterID != id.ClusterID) {
		err = fmt.Errorf("another node answers at %s", a.Addr)
	}
	if err != nil {
		return fmt.Errorf("give the client address of node %s with --addr, or stop that node: %w", id.NodeID, err)
	}
	return nil
}
