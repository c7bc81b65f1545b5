package passworduse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// The errors of AwaitUnused. One error may match both ErrInUse and ErrUnseen.
var (
	ErrInUse = errors.New("the password is still in use")
	// ErrUnseen means that a node is down, keeps no record, or has not run for long enough.
	ErrUnseen = errors.New("not all use of the password can be seen")
	// ErrNoSuchPassword means that the user does not have the password, and that no node remembers its use.
	ErrNoSuchPassword = errors.New("the user has no such password")
)

const (
	pollInterval = time.Second
	// HashDigitsMin is the shortest beginning of a hash that may stand for a password.
	HashDigitsMin = 8
)

// AwaitUnused returns nil once all nodes have answered, have run for the time quiet, and have seen no use of a password
// in that time. hash is the password's SHA-256 in hex, or the beginning of that.
//
// After patience it gives up, with an error that names who still uses the password and what could not be seen. If
// patience is 0, it looks once. It tells the UI whom it waits for whenever that changes.
func AwaitUnused(
	ctx context.Context, ui *terminal.UI, a *clusterclient.Admin, user, hash string, quiet, patience time.Duration,
) error {
	hash = strings.ToLower(strings.TrimPrefix(hash, "#"))
	if user == "" || len(hash) < HashDigitsMin || strings.Trim(hash, "0123456789abcdef") != "" {
		return fmt.Errorf("give a user, and at least %d hex digits of the password's SHA-256 hash", HashDigitsMin)
	}
	end := time.Now().Add(patience)
	for told := ""; ; {
		s, err := Take(ctx, a, user)
		if err == nil {
			var waitsFor string
			if waitsFor, err = s.judge(hash, quiet); err == nil {
				s.warnOfProxies(ui)
				return nil
			}
			if waitsFor != told && waitsFor != "" && time.Now().Before(end) {
				ui.Printf("waiting until the password %s of %s has not been used for %s: %s", short(hash), user, quiet.String(), waitsFor)
				told = waitsFor
			}
		}
		if isFinal(err) || !time.Now().Before(end) {
			return fmt.Errorf("password %s of %s: %w", short(hash), user, err)
		}
		if !tick.Sleep(ctx, min(pollInterval, time.Until(end))) {
			return errors.Join(ctx.Err(), err)
		}
	}
}

func isFinal(err error) bool {
	return errors.Is(err, ErrNoSuchPassword) || errors.Is(err, ErrForbidden) || errors.Is(err, clusterclient.ErrOlder) ||
		clusterclient.RefusesLogin(err) || errcode.Is(err, errcode.NoPerm)
}

// judge returns nil if the Survey shows that no password whose hash begins so was used in the time quiet. waitsFor
// names the same hosts and nodes as the error, but without the details that change from one Survey to the next.
func (s *Survey) judge(hash string, quiet time.Duration) (waitsFor string, _ error) {
	var names, users, gaps []string
	known, answered := false, true
	for _, p := range s.Passwords {
		if !strings.HasPrefix(p.Hash, hash) {
			continue
		}
		known = true
		for _, c := range p.Clients {
			if c.Open || c.AgeMillis < quiet.Milliseconds() {
				users = append(users, fmt.Sprintf("%s (%s)", origin(c), lastUse(c)))
				names = append(names, "used from "+hostOf(c))
			}
		}
	}
	for _, n := range s.Nodes {
		switch {
		case n.Missing != "":
			answered = false
			gaps = append(gaps, n.Name+" "+n.Missing)
			names = append(names, "no record from "+n.Name)
		case n.SpanMillis < quiet.Milliseconds():
			gaps = append(gaps, fmt.Sprintf("the record of %s began only %s ago", n.Name, formatAge(n.SpanMillis)))
			names = append(names, "the record of "+n.Name+" is too short")
		}
	}
	if !known && answered {
		return "", ErrNoSuchPassword
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", "), errors.Join(listed(ErrInUse, users), listed(ErrUnseen, gaps))
}

func listed(kind error, items []string) error {
	if len(items) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", kind, strings.Join(items, "; "))
}

func (s *Survey) warnOfProxies(ui *terminal.UI) {
	for _, host := range s.SilentProxies {
		ui.Warnf(silentProxy, host)
	}
}

func origin(c loginuse.Client) string {
	switch c.Proxy {
	case "":
		return c.Addr
	case hostOf(c):
		return c.Addr + " through its proxy"
	}
	return c.Addr + " through the proxy on " + c.Proxy
}

func lastUse(c loginuse.Client) string {
	if c.Open {
		return "connected"
	}
	return formatAge(c.AgeMillis) + " ago"
}

func formatAge(millis int64) string {
	return (time.Duration(millis) * time.Millisecond).Truncate(time.Second).String()
}
