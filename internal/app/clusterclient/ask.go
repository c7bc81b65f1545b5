package clusterclient

import (
	"cmp"
	"context"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// These limit the questions that are in flight at once.
const (
	batchBytesMax     = 4 << 20
	batchQuestionsMax = 32_000
)

// Key is a key's name with its database.
type Key struct {
	DB   int
	Name string
}

// Question is a command about a key that is safe to repeat.
type Question struct {
	Key   Key
	Words []string
}

// Asker sends questions to the shards that own their keys, through failovers and moves. It keeps its connections, and
// belongs to one goroutine at a time.
type Asker struct {
	ctx     context.Context
	leaders *Leaders
}

// openQuestion is a question with the place for its reply.
type openQuestion struct {
	Question
	reply    *respclient.Value
	answered bool
}

// NewAsker returns an Asker, which the caller must close.
func NewAsker(ctx context.Context, a *Admin) Asker { return Asker{ctx, NewLeaders(a)} }

// Close closes the connections.
func (a Asker) Close() { a.leaders.Close() }

// Ask is Asker.Ask on new connections.
func Ask(ctx context.Context, a *Admin, questions []Question) ([]respclient.Value, error) {
	asker := NewAsker(ctx, a)
	defer asker.Close()
	return asker.Ask(questions)
}

// Ask returns a reply for each question, which may be a lasting error. The questions run in any order, and one whose
// outcome is unknown is asked again.
func (a Asker) Ask(questions []Question) ([]respclient.Value, error) {
	replies := make([]respclient.Value, len(questions))
	for from := 0; from < len(questions); {
		batch := nextBatch(questions[from:], replies[from:])
		if err := a.settle(batch); err != nil {
			a.Close() // A late reply would pass for that of the next question.
			return nil, err
		}
		from += len(batch)
	}
	return replies, nil
}

// nextBatch returns the first questions, as far as they are of one database and within the limits.
func nextBatch(questions []Question, replies []respclient.Value) (batch []openQuestion) {
	bytes := 0
	for i, q := range questions {
		if q.Key.DB != questions[0].Key.DB || i == batchQuestionsMax || bytes >= batchBytesMax {
			break
		}
		batch = append(batch, openQuestion{Question: q, reply: &replies[i]})
		for _, word := range q.Words {
			bytes += len(word)
		}
	}
	return batch
}

// settle sends the questions of a batch until all are answered.
func (a Asker) settle(batch []openQuestion) error {
	db := batch[0].Key.DB
	loop := retry.Loop{Patience: awaitTimeout, Idempotent: true, OnRetry: func(error) { a.Close() }}
	return loop.Run(a.ctx, func() error {
		if err := a.leaders.Locate(a.ctx); err != nil {
			return err
		}
		batch = slices.DeleteFunc(batch, func(q openQuestion) bool { return q.answered })
		shares := make([][]*openQuestion, a.leaders.Len())
		for i := range batch {
			owner := a.leaders.Owner(slots.Of([]byte(batch[i].Key.Name)))
			shares[owner] = append(shares[owner], &batch[i])
		}
		return a.leaders.Each(func(i int, leader *Leader) error {
			return leader.Spread(a.ctx, db, len(shares[i]), func(c *LeaderConn, from, to int) error {
				return askOnce(c, shares[i][from:to])
			})
		})
	})
}

// askOnce reads all replies even after a refusal, so that nothing is still running when questions are repeated.
func askOnce(c *LeaderConn, questions []*openQuestion) (refusal error) {
	c.Buffer = c.Buffer[:0]
	for _, q := range questions {
		c.Buffer = respclient.AppendCommand(c.Buffer, q.Words...)
	}
	if err := c.SendRaw(c.Buffer); err != nil {
		return Retryable(err)
	}
	for _, q := range questions {
		v, err := c.Receive()
		if err != nil {
			return Retryable(err)
		}
		if r := errcode.OfValue(v); retry.JudgeReply(r) != retry.Lasting {
			refusal = cmp.Or(refusal, Retryable(respclient.ReplyError(r)))
			continue
		}
		*q.reply = v
		q.answered = true
	}
	return refusal
}
