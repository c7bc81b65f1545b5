package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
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
	patience, cancel := context.WithTimeout(ctx, voidPatience)
	defer cancel()
	for {
		_, err := a.Do(ctx, a.Addr, words...)
		if _, refused := errors.AsType[*clusterclient.Refusal](err); err != nil && !refused {
			return fmt.Errorf("%w; the command is safe to repeat", err)
		}
		// Replies carry no code for a refusal that will pass.
		passing := err != nil && strings.HasSuffix(err.Error(), cluster.ErrVoidTryAgain.Error())
		if !passing || !tick.Sleep(patience, clusterclient.PollInterval) {
			return err
		}
	}
}
