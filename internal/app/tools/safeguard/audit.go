// Package safeguard has what every tool needs that writes old values into a cluster in use: its lines in the audit
// trail, a guard for the application's memory, and the care for rules of time series (ADR 77).
package safeguard

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Note describes a restore for the audit trail. From is a position, a time or a file, and never a URL, which may hold a
// secret.
type Note struct {
	Kind string `json:"kind"`
	From string `json:"from"`
	Keys string `json:"keys"`
	DB   string `json:"db"`
	As   string `json:"as"`
	ToDB string `json:"to_db"`
}

const (
	auditTimeout = 5 * time.Second
	// keysBytesMax is more than a line shows. A node would hide a very long note as a whole.
	keysBytesMax = 1 << 10
)

// Audit has the leader log that a restore begins, and returns the function that has it log the end. A node that does
// not take the note causes a warning.
func Audit(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, n Note) (end func(written int, err error)) {
	endWith := AuditCounts(ctx, a, ui, n)
	return func(written int, err error) { endWith(Counts{Written: written}, err) }
}

// Counts are numbers of keys. Left are chosen keys that still lack their old values, and Outside those that changed
// together with chosen ones, but were not chosen.
type Counts struct{ Written, Left, Outside int }

// AuditCounts is Audit for a tool that knows what it has left. With any key left, the end is incomplete.
func AuditCounts(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, n Note) (end func(Counts, error)) {
	n.Keys = n.Keys[:min(len(n.Keys), keysBytesMax)]
	if err := (line{Note: n, State: "begun"}).send(ctx, a); err != nil {
		ui.Warnf("the audit trail may lack this restore: %s", err.Error())
		return func(Counts, error) {}
	}
	return func(c Counts, err error) {
		last := line{Note: n, State: "complete", Written: strconv.Itoa(c.Written), Left: ifAny(c.Left), Outside: ifAny(c.Outside)}
		if err != nil || c.Left > 0 {
			last.State = "incomplete"
		}
		if err := last.send(ctx, a); err != nil {
			ui.Warnf("the audit trail may lack the end of this restore: %s", err.Error())
		}
	}
}

func ifAny(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

type line struct {
	Note
	State   string `json:"state"`
	Written string `json:"written"`
	Left    string `json:"left,omitempty"`
	Outside string `json:"outside,omitempty"`
}

// send works after Ctrl-C too.
func (l line) send(ctx context.Context, a *clusterclient.Admin) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
	defer cancel()
	text, _ := json.Marshal(l) // It has only strings.
	_, err := a.DoAtLeader(ctx, "REDOUBT", "RESTORE", "KEYS", string(text))
	return err
}
