package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Options say which nodes take part.
type Options struct {
	ThisShard bool // only the shard of the node at Admin.Addr
	Indexes   bool // Export adds the search indexes in the form of Redis
	Follower  bool // Save reads from the most up-to-date follower
	Yes       bool // Restore replaces data without asking
	DropFirst bool // Restore may pause the cluster, if the old and the new data do not fit together
	DryRun    bool // Restore ends after its checks, before the upload
	IfAwaited bool // Restore takes effect only while the shard at Admin.Addr awaits one (await-restore)
	Planned   bool // Restore leaves CheckCrossingRules to its caller, which shows a plan
	Users     bool // Restore gives another cluster the users and settings even if that holds data

	Accepted safeguard.Accepted

	exports bool // the file is for other servers, which get no hashes of passwords
}

// Save writes a backup.
func Save(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, path string, o Options) error {
	if path == "-" {
		_, meta, err := fetch(ctx, a, ui.Progress, o, ui.Out)
		if err != nil {
			return err
		}
		if len(meta.Shards) > 0 {
			fmt.Fprint(ui.Progress.Out, metaText(&meta))
		}
		warnIfUnconfirmed(ui, &meta)
		return nil
	}
	start := time.Now()
	var size int64
	var meta backup.Meta
	err := writeAtomically(ctx, path, func(ctx context.Context, w *syncedWriter) (err error) {
		if size, _, err = fetch(ctx, a, ui.Progress, o, w); err == nil {
			meta, err = check(w.file, size, terminal.NewProgress(io.Discard))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; no backup was written", err)
	}
	fmt.Fprintf(ui.Out, "%s: %s in %s\n%s", path, terminal.FormatBytes(size), time.Since(start).Round(10*time.Millisecond), metaText(&meta))
	warnIfUnconfirmed(ui, &meta)
	return nil
}

// bestFollower returns the address of the most up-to-date follower, except one whose data differs from the leader's.
// It waits for one, because just after an election or a stall the status may show none.
func bestFollower(ctx context.Context, a *clusterclient.Admin) (string, error) {
	addr, led := "", false
	st, err := a.AwaitUnblocked(ctx, clusterclient.LeaderTimeout, func(st *cluster.ClusterStatus) string {
		addr, led = mostAdvancedFollower(st), true
		if addr != "" || len(st.Members) == 1 {
			return ""
		}
		return "no follower is up to date"
	})
	if led && addr == "" {
		return "", errors.New("no follower is responding and has the leader's data; omit --follower to back up another node")
	}
	if err != nil {
		return "", err
	}
	chosen := slices.DeleteFunc(slices.Clone(st.Members), func(m cluster.MemberStatus) bool { return m.RespAddr != addr })
	return addr, a.RefuseOtherNodes(ctx, st, chosen...)
}

func mostAdvancedFollower(st *cluster.ClusterStatus) (addr string) {
	most := uint64(0)
	for _, m := range st.Members {
		if m.State == nodestate.Follower && !m.Loading && m.AppliedIndex >= most && !slices.Contains(m.Diverged, st.LeaderID) {
			addr, most = m.RespAddr, m.AppliedIndex
		}
	}
	return addr
}

// fetch writes the backup. The first node's metadata tell whether there are other shards, so that neither an ACL nor a
// shard that is added meanwhile can hide them.
func fetch(ctx context.Context, a *clusterclient.Admin, progress *terminal.Progress, o Options, dst io.Writer) (size int64, meta backup.Meta, err error) {
	addr := a.Addr
	if o.Follower {
		if addr, err = bestFollower(ctx, a); err != nil {
			return 0, meta, err
		}
	}
	firstCtx, closeFirst := context.WithCancel(ctx)
	defer closeFirst()
	current := seekProof(ctx, a, addr, o)
	if errors.As(current.err, new(clusterclient.LoginError)) { // The copy would be one more failed login.
		return 0, meta, current.err
	}
	first, err := dialStream(firstCtx, addr, a.Options)
	if err != nil {
		return 0, meta, err
	}
	var head bytes.Buffer
	meta, err = backup.ReadMeta(io.TeeReader(first, &head))
	if err != nil {
		return 0, meta, first.explain(err)
	}
	progress.Begin("received", 0)
	defer progress.End()
	to := &countingWriter{w: dst, progress: progress}
	if meta.Cluster == "" || o.ThisShard {
		if err = o.checkConfirmed(&meta); err == nil {
			_, err = io.Copy(to, io.MultiReader(&head, first))
		}
		return to.n, meta, first.explain(err)
	}
	closeFirst()
	meta, err = fetchShards(ctx, a, o, to)
	return to.n, meta, err
}
