package scripts

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/nodecall"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
)

func isPubSub(question [][]byte) bool { return command.IsWord(question[0], "pubsub") }

func noReply([][]byte) []byte { return nil }

// coverMembers makes the answers about subscriptions those of all members, for a script at the standalone port. a has
// the subscribers of the leader and of this node. If the script calls PUBSUB, the members are asked. A script that only
// publishes is not made to wait for them, and gets the counts that they have last told this node.
func (n *Node) coverMembers(s *session.Session, q nodecall.Request, a *command.Answers) {
	if !s.Standalone() {
		return
	}
	if !slices.ContainsFunc(q.Questions, isPubSub) {
		q.AddSubscribers(a, n.elsewhere.Followers())
		return
	}
	counts := q.Answer(n.hub, noReply)
	question := members.Question{Topic: members.ScriptCounts, Args: [][]byte{q.Encode()}}
	for _, row := range n.members.Ask(s, question) {
		nodecall.AddCounts(counts, command.DecodeAnswers(row.Text))
	}
	a.Subscribers = counts.Subscribers
	a.Complete = counts.Complete
	for _, question := range q.Questions {
		if isPubSub(question) && !nodecall.Counts(question) {
			a.SetReply(command.QuestionKey(question), n.replyForScript(s, question))
		}
	}
}

// AnswerCounts answers members.ScriptCounts.
func (n *Node) AnswerCounts(question members.Question) ([]members.Row, error) {
	if len(question.Args) != 1 {
		return nil, members.ErrMalformed
	}
	q, err := nodecall.DecodeRequest(question.Args[0])
	if err != nil {
		return nil, err
	}
	return []members.Row{{Text: q.Answer(n.hub, noReply).Encode()}}, nil
}
