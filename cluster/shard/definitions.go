package shard

import (
	"context"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/contract/definitions"
)

// checkDefinitions refuses to take slots from a shard whose clients would miss users or functions here.
func (m *Manager) checkDefinitions(ctx context.Context, source string) error {
	var theirs definitions.Set
	if err := m.ask(ctx, shardRequest{source, methodDefined, nil, &theirs}); err != nil {
		return fmt.Errorf("compare the users and functions with those of shard %s: %w", source, err)
	}
	return definitions.CheckMove(source, m.node.ShardID(), theirs, m.definitions())
}

func (m *Manager) handleDefined(context.Context, request[struct{}]) (definitions.Set, error) {
	return m.definitions(), nil
}

func (m *Manager) definitions() definitions.Set {
	var users []string
	if m.cfg.Users != nil {
		users = m.cfg.Users()
	}
	return definitions.New(definitions.ParseUsers(users), m.machine.Libraries()).WithSearch(m.machine.IndexCommands())
}
