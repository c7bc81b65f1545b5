package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Approach comes before any restore, and reports whether that should proceed. It waits for a leader for as long as
// patience, and asks whether the cluster awaits its first restore. If so, it names a's connections, which lets them in.
func Approach(
	ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, o Options, patience time.Duration,
) (proceed bool, err error) {
	awaited := false
	loop := retry.Loop{Patience: patience, Idempotent: true}
	err = loop.Run(ctx, func() (err error) {
		awaited, err = awaitsRestore(ctx, a)
		return retry.NotYet(err) // A cluster that is still forming may lack even its users.
	})
	switch {
	case err != nil && (o.IfAwaited || patience > 0), errors.As(err, new(clusterclient.LoginError)):
		return false, fmt.Errorf("%w; nothing was changed", err)
	case awaited:
		a.Options.Name = respclient.RestoreName
	case o.IfAwaited:
		ui.Printf("The cluster awaits no restore; nothing was changed")
		return false, nil
	}
	return true, nil // The restore has its own words for a cluster that does not answer, and a dry run needs none.
}

func awaitsRestore(ctx context.Context, a *clusterclient.Admin) (bool, error) {
	s := newRestoreSender(a, nil)
	defer s.leader.Close()
	now, err := s.status(ctx)
	return now.Awaited, err
}
