package clusterclient

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// SettingsView asks a node about the settings that its cluster keeps (ADR 93). It returns nil for a node of a release
// that cannot keep any.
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
