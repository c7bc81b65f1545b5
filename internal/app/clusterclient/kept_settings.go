package clusterclient

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// SettingsView asks a node about the settings that its cluster may keep (ADR 93). It returns nil for a node of a
// release that cannot keep any.
func (a *Admin) SettingsView(ctx context.Context, addr string) (view *keptsettings.View, _ error) {
	reply, err := a.Inspect(ctx, addr, "CONFIG", "GET", keptsettings.ViewName)
	text := reply.Fields()[keptsettings.ViewName]
	if err != nil || text == "" {
		return nil, err
	}
	if err := json.Unmarshal([]byte(text), &view); err != nil {
		return nil, fmt.Errorf("node at %s: %s: %w", addr, keptsettings.ViewName, err)
	}
	return view, nil
}

// KeepSettings has a node's cluster begin or end to keep the given values. It may be repeated. The caller must have
// compared the values with the nodes' own.
func (a *Admin) KeepSettings(ctx context.Context, addr string, keep bool, values keptsettings.Values) error {
	change := keptsettings.Change{Op: keptsettings.OpRelease, Values: values}
	if keep {
		change.Op = keptsettings.OpKeep
	}
	request, err := json.Marshal(change)
	if err == nil {
		_, err = a.Do(ctx, addr, "CONFIG", "SET", keptsettings.ViewName, string(request))
	}
	return err
}
