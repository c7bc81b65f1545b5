package importer

import (
	"context"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// Question is a command about a key that is safe to repeat.
type Question struct {
	Key   Key
	Words []string
}

// Asker sends questions to the shards that own their keys, through failovers and moves. It keeps its connections.
type Asker struct{ sender *sender }

// NewAsker returns an Asker, which the caller must close.
func NewAsker(ctx context.Context, a *clusterclient.Admin) Asker {
	return Asker{newSender(ctx, a, terminal.Discard())}
}

// Close closes the connections.
func (a Asker) Close() { a.sender.close() }

// Ask returns a reply for each question, which may be an error. The questions run in any order.
func (a Asker) Ask(questions []Question) ([]respclient.Value, error) {
	replies := make([]respclient.Value, len(questions))
	for i, q := range questions {
		c := redisimport.Call{DB: q.Key.DB, Key: []byte(q.Key.Name), Args: argsOf(q.Words...), Unordered: true}
		if err := a.sender.addCall(&c, call{reply: &replies[i], question: true}); err != nil {
			return nil, err
		}
	}
	if err := a.sender.finish(); err != nil {
		return nil, err
	}
	return replies, nil
}

// Ask is Asker.Ask on new connections.
func Ask(ctx context.Context, a *clusterclient.Admin, questions []Question) ([]respclient.Value, error) {
	asker := NewAsker(ctx, a)
	defer asker.Close()
	return asker.Ask(questions)
}
