package clusteradmin

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
)

// voidPatience is how long VoidEntry waits for an election, or for members that are on their way to the entry.
const voidPatience = 20 * time.Second

// ParkedAt returns the description that some member has of the entry at index, or nil if none is parked there.
func ParkedAt(st *cluster.ClusterStatus, index uint64) *cluster.ParkedEntry {
	for _, m := range st.Members {
		if m.Parked != nil && m.Parked.Index == index {
			return m.Parked
		}
	}
	return nil
}

// VoidEntry makes an entry void, retiring the given members if it must.
func VoidEntry(ctx context.Context, a *clusterclient.Admin, index uint64, retire []string) error {
	words := append([]string{"REDOUBT", "ADMIN", cluster.OpVoidEntry, strconv.FormatUint(index, 10)}, retire...)
	loop := retry.Loop{Patience: voidPatience}
	return loop.Run(ctx, func() error {
		_, err := a.Do(ctx, a.Addr, words...)
		switch {
		case errcode.Is(err, errcode.VoidTryAgain):
			return retry.NotYet(err)
		case err != nil && errcode.Of(err) == "":
			err = fmt.Errorf("%w; the command is safe to repeat", err)
		}
		return retry.Final(err)
	})
}
