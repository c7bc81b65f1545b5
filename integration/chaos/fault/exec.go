package fault

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	toolTimeout  = 20 * time.Second // for one run of ip, nft, mount and the like
	pollInterval = 20 * time.Millisecond
	// A long wait polls less often, because each poll takes CPU time from the nodes that it waits for.
	pollIntervalMax = 250 * time.Millisecond
)

// tool runs a system command and includes its output in any error.
func tool(name string, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), toolTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// missing returns the first of the tools that is not installed, or "".
func missing(tools ...string) string {
	for _, t := range tools {
		if _, err := exec.LookPath(t); err != nil {
			return t
		}
	}
	return ""
}

// await polls a condition in another process until it holds or limit has passed.
func await(ctx context.Context, limit time.Duration, what string, holds func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for begin := time.Now(); !holds(); {
		if !tick.Sleep(ctx, min(pollInterval+time.Since(begin)/4, pollIntervalMax)) {
			return fmt.Errorf("not within %s: %s", limit, what)
		}
	}
	return nil
}

// retry calls try until it succeeds. If the limit passes first, the error includes that of the last attempt.
func retry(ctx context.Context, limit time.Duration, what string, try func() error) error {
	var last error
	if err := await(ctx, limit, what, func() bool { last = try(); return last == nil }); err != nil {
		return fmt.Errorf("%w: %w", err, last)
	}
	return nil
}

func closed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}
